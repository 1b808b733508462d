# shellcheck shell=sh disable=SC2154,SC2034 # this file shares the variables of build.sh
# The further stages of build.sh --science. They need a checkout, Go and an amd64 machine.

support=../../publisher/toolchain/support
downloads="fetch.sh science/downloads.sh science/*.txt"
tools="$numpy $downloads science/common.sh science/tools.sh science/localize.py science/bin/* science/include/* $support/include/*.h"
lapack="$tools science/lapack.*"
scipy="$lapack science/scipy.sh science/patches/scipy-*"
everything="$link $tools science/*.* science/patches/* science/src/*.* finish/* training/*.py $support/*.c*"
everything="$everything ../../internal/wasm/exceptions.go ../../internal/wasm/lower.go ../../internal/wasm/profile.go ../../internal/wasm/split.go"
result=$cache/$(checksum "$everything")

# build_science DIRECTORY
build_science() {
	stage science/downloads "$downloads" env "fetching the libraries (200 MiB)"
	stage science/tools "$tools" isolated "installing their build tools"
	stage science/pandas "$tools science/pandas.sh science/patches/pandas-*" isolated "compiling pandas" 60
	stage science/imaging "$tools science/imaging.sh science/patches/pillow-* science/patches/kiwi*" isolated "compiling what matplotlib needs" 110
	stage science/matplotlib "$tools science/matplotlib.sh science/patches/matplotlib-*" isolated "compiling matplotlib" 40
	stage science/lapack "$lapack" isolated "compiling BLAS and LAPACK" 1950
	stage science/scipy "$scipy" isolated "compiling scipy" 900
	stage science/sklearn "$scipy science/sklearn.sh science/patches/scikit_learn-*" isolated "compiling scikit-learn" 80
	stage science/combine "$everything" isolated "linking the large runtimes"
	stage science/finish "$everything" env "importing the libraries, and profiling them"
	cp "$cache"/work/finish/*.* "$1"
}
