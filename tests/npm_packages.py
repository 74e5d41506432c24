"""Installs the packages of a package.json from npm, below the build directory."""
import fcntl
import hashlib
import pathlib
import shutil
import subprocess


def install(manifest: pathlib.Path, build: pathlib.Path) -> pathlib.Path:
    """Returns the folder node_modules. Each text of the manifest is installed once, also if several tests ask at the same time."""
    home = build / "npm" / hashlib.sha256(manifest.read_bytes()).hexdigest()[:16]
    home.mkdir(parents=True, exist_ok=True)
    with open(home / "lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (home / "installed").exists():
            shutil.copy(manifest, home / "package.json")
            subprocess.run(["npm", "install", "--loglevel=error", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", home],
                           stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)
            (home / "installed").touch()
    return home / "node_modules"
