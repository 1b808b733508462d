# shellcheck shell=bash
# Checks the base system and the scientific stack from inside an image.
set -eu
test "$(id -un) $(locale charmap) $(TZ=Asia/Tokyo date -d @0 +%H)" = "nobody UTF-8 09"
echo a b | awk '{print $2}' | gzip | gunzip | sed s/b/c/ | xargs | grep -q c
f2py -v
/usr/bin/env python3 - <<'END'
import bz2, ctypes.util, getpass, importlib.machinery, importlib.metadata, lzma, sqlite3, ssl, sys, zoneinfo

def refuse(self, data, path, *args, **options):
    sys.exit(f"{path} has no bytecode")

importlib.machinery.SourceFileLoader.source_to_code = refuse
import matplotlib.pyplot as plt, numpy, pandas, scipy.stats

assert sys.prefix == "/opt/env" and getpass.getuser() == "nobody"
assert ctypes.CDLL(ctypes.util.find_library("m")).cos and ctypes.util.find_library("c") == "libc.so.6"
assert importlib.metadata.version("scipy") == scipy.__version__
assert pandas.Timestamp(0, tz=zoneinfo.ZoneInfo("Asia/Tokyo")).hour == 9
plt.plot(scipy.stats.norm.pdf(numpy.arange(5)))
plt.savefig("a.png")
plt.savefig("a.pdf")
END
/usr/bin/python3 -c 'import numpy'
