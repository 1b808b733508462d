# shellcheck shell=bash
# Checks R's graphics devices, the Fortran compiler and activation scripts from inside an image.
set -eu
Rscript -e 'options(warn = 2); for (d in c("pdf", "png", "svg")) { get(d)(paste0("a.", d)); plot(1:3, main = "Größe"); dev.off() }'
test -s a.pdf -a -s a.png
grep -q glyph a.svg
cd /tmp
echo 'print "(f4.2)", sqrt(2.0 + command_argument_count()); end' >a.f90
gfortran -O2 -fopenmp a.f90
test "$(./a.out)" = 1.41
# shellcheck disable=SC2086 # the flags are lists of words
"$FC" $FFLAGS $LDFLAGS a.f90
test -f "$PROJ_DATA/proj.db"
