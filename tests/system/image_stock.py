"""Gives a host a minimal Debian and an archive of packages, so that it builds images without a registry or a network."""
import re

from base import HERE, LAB

TARBALL, ARCHIVE = f"{LAB}/base.tar", f"{LAB}/archive"
# The first host of a lab serves the archive.
ADDRESS, PORT = "10.77.0.1", 8000
FOR_APPLICATIONS = "curl python3 python3-pip python3-redis"


def packages_of_the_image() -> str:
    text = (HERE.parents[1] / "packaging/container/Containerfile").read_text(encoding="utf-8").replace("\\\n", " ")
    return " ".join(" ".join(re.findall(r"--no-install-recommends ([^&\n]*)", text)).split())


# A last step for layer.py. As in Debian's slim image, dpkg installs no documents.
SCRIPT = f"""
debootstrap --variant=minbase "$suite" minimal "$mirror"
echo "$sources" >minimal/etc/apt/sources.list
apt="apt-get -q -y --no-install-recommends -o Dir=$PWD/minimal -o Acquire::Languages=none"
$apt update --error-on=any
$apt --download-only install {packages_of_the_image()} {FOR_APPLICATIONS}
mkdir files{ARCHIVE}
mv minimal/var/cache/apt/archives/*.deb files{ARCHIVE}
(cd files{ARCHIVE} && dpkg-scanpackages . >Packages)
$apt clean
cd minimal
rm -r var/lib/apt/lists/* usr/share/doc/* usr/share/locale/* usr/share/man/* dev/*
echo 'deb [trusted=yes] http://{ADDRESS}:{PORT} ./' >etc/apt/sources.list
printf '%s\\n' force-unsafe-io 'path-exclude /usr/share/doc/*' 'path-exclude /usr/share/man/*' >etc/dpkg/dpkg.cfg.d/slim
tar -cf ../files{TARBALL} .
cd ..
rm -r --one-file-system minimal
"""
