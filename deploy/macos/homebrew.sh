#!/usr/bin/env bash
# Writes a Homebrew formula for the macOS tarballs in DIR into DIR/homebrew. ADDRESS is where DIR will be published.
#
#   deploy/macos/homebrew.sh VERSION DIR ADDRESS
set -euo pipefail
version=${1:?usage: deploy/macos/homebrew.sh VERSION DIR ADDRESS} out=${2:?name a directory} address=${3:?name an address}

# tarball ARCH BLOCK: prints the formula's block for a processor, if the release supports it.
tarball() {
  local name=sheaf-$version-darwin-$1.tar.gz
  [ ! -e "$out/$name" ] || cat <<END
  $2 do
    url "${address%/}/$name"
    sha256 "$(sha256sum <"$out/$name" | cut -c 1-64)"
  end
END
}

mkdir -p "$out/homebrew"
cat >"$out/homebrew/sheaf.rb" <<END
class Sheaf < Formula
  desc "Donate your computer's idle time to science"
  homepage "https://github.com/sheafgrid/sheaf"
  version "$version"
  license "Apache-2.0"

  depends_on :macos

$(tarball arm64 on_arm && tarball amd64 on_intel)

  def install
    bin.install "sheaf"
    pkgshare.install "sheaf-licenses.txt"
    doc.install "docs"
    generate_completions_from_executable(bin/"sheaf", "completion")
  end

  def caveats
    "To start volunteering: sheaf client install --join URL --allow all"
  end

  test do
    system bin/"sheaf", "example", "primes"
    assert_match "168", shell_output("#{bin}/sheaf task run primes/count.wasm -- 0 1000")
  end
end
END
