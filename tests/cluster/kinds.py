"""Where a test of this directory runs, when that is not `make test`: see tests/README.md."""


def needs_root(test):
    """It needs root, a network of its own or another user: `KINDS=root make cluster`. CI runs it."""
    test.kind = "root"
    return test


def needs_more_packages(test):
    """It needs packages that the test line of README.md does not install. It runs with those that need root, which CI does."""
    test.kind = "root"
    return test


def needs_history(test):
    """It builds the last release from git, which a tarball cannot do. It runs with those that need root, which CI does."""
    test.kind = "root"
    return test


def takes_long(test):
    """It needs minutes, or much of the machine: `make long`."""
    test.kind = "long"
    return test


def needs_idle_machine(test):
    """It takes long, and asserts a speed that needs all cores. It runs alone, after the other tests."""
    test.runs_alone = True
    return takes_long(test)


def needs_browser(test):
    """It looks at a page in Chromium: `make browser`, which CI runs."""
    test.kind = "browser"
    return test


def needs_terraform(test):
    """It starts OpenTofu and Terraform: `make terraform`, which CI runs."""
    test.kind = "terraform"
    return test
