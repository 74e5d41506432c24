"""A programmer on Windows builds the image from a checkout there."""
from checkouts import ROOT, windows_checkout
from kinds import needs_more_packages


@needs_more_packages
def test_git_on_windows_changes_no_line_end() -> None:
    paths = "Makefile", "packaging", "src/web/page", "tests/formats", "tests/fuzz/corpus/redis"
    with windows_checkout(*paths) as checkout:
        names = [path.relative_to(checkout) for path in checkout.rglob("*") if path.is_file() and ".git" not in path.parts]
        assert any(b"\r\n" in (ROOT / name).read_bytes() for name in names)
        assert [name for name in names if (checkout / name).read_bytes() != (ROOT / name).read_bytes()] == []
