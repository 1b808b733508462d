#!/usr/bin/env bash
# Writes winget's manifests for the installer in DIR into DIR/winget. ADDRESS is where DIR will be published.
#
#   deploy/windows/winget.sh VERSION DIR ADDRESS
set -euo pipefail
version=${1:?usage: deploy/windows/winget.sh VERSION DIR ADDRESS} out=${2:?name a directory} address=${3:?name an address}
id=Sheafgrid.Sheaf installer=sheaf-$version-windows-amd64.msi
properties=$(msiinfo export "$out/$installer" Property | tr -d '\r')
property() { sed -n "s/^$1\t//p" <<<"$properties"; }

# manifest TYPE SUFFIX: writes one manifest, with the fields from standard input.
manifest() {
  cat >"$out/winget/$id$2.yaml" <<END
# yaml-language-server: \$schema=https://aka.ms/winget-manifest.$1.1.10.0.schema.json
PackageIdentifier: $id
PackageVersion: $version
$(cat)
ManifestType: $1
ManifestVersion: 1.10.0
END
}

mkdir -p "$out/winget"
manifest version '' <<<'DefaultLocale: en-US'
manifest defaultLocale .locale.en-US <<END
PackageLocale: en-US
Publisher: $(property Manufacturer)
PackageName: $(property ProductName)
PackageUrl: $(property ARPURLINFOABOUT)
License: Apache-2.0
ShortDescription: Donate your computer's idle time to science
Moniker: sheaf
END
# With "Scope: user", winget may fail to upgrade a per-user MSI (https://github.com/microsoft/winget-cli/issues/3011).
manifest installer .installer <<END
InstallerType: msi
MinimumOSVersion: 10.0.0.0
UpgradeBehavior: install
Commands:
  - sheaf
Protocols:
  - sheaf
ProductCode: '$(property ProductCode)'
AppsAndFeaturesEntries:
  - UpgradeCode: '$(property UpgradeCode)'
Installers:
  - Architecture: x64
    InstallerUrl: ${address%/}/$installer
    InstallerSha256: $(sha256sum <"$out/$installer" | cut -c 1-64 | tr a-f A-F)
END
