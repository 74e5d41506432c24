"""The shipped programs of the alarm, by themselves. tests/system/alarm/test_alarms.py has real mailers."""
import html
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from kinds import needs_more_packages
from nodes import PATIENCE, ROOT

sys.path.append(str(ROOT / "tests"))
from receivers import parse_mail, webhook

SECRET = "/hooks/K7Q4M?a=[1]&b=$(id)"
PLAIN = "text/plain; charset=utf-8"
COMMAND = "journalctl -u 'dlock-*' -g my_job --since 02:30:00"
MENTIONS = '@channel <!here> <@U1> x.@ann x@all dlock-x@everyone ```@all "\\ \u00e4'


def send(program, destination, subject, text, path=os.environ["PATH"]):
    done = subprocess.run([ROOT / "src/dlockctl/alarm" / program], input=destination, text=True, capture_output=True,
                          env={"PATH": path, "DLOCK_SUBJECT": subject, "DLOCK_TEXT": text}, timeout=2 * PATIENCE,
                          check=False)
    return done.returncode, done.stdout + done.stderr


def test_the_webhook_mentions_nobody_and_keeps_its_url_secret():
    """Its curl also notes its command line."""
    with tempfile.TemporaryDirectory() as path, webhook() as server:
        for name in ("cat", "head", "mktemp", "rm", "sed", "tail", "tr"):
            pathlib.Path(path, name).symlink_to(shutil.which(name))
        pathlib.Path(path, "curl").write_text(f'#!/bin/sh\necho "$@" >>{path}/seen\nexport >>{path}/seen\n'
                                              f'exec {shutil.which("curl")} "$@"\n')
        pathlib.Path(path, "curl").chmod(0o755)

        def post(kind, subject, text="text"):
            status, said = send("alarm-webhook", f"{server.url}{SECRET}\n{kind}\n", subject, text, path)
            assert "K7Q4M" not in said + pathlib.Path(path, "seen").read_text(), said
            return status, said

        assert post("json", MENTIONS, "dlock-hold@app openvpn@alliance\nnext") == (0, "the webhook answered with status 200\n")
        assert server.posts[0][1:3] == (SECRET, "application/json"), server.posts
        (text,) = json.loads(server.posts[0].body).values()
        assert not re.search(r"[<>]|@(?!\u200b|app|alliance)", text), text
        assert text.replace("\u200b", "").replace("&lt;", "<").replace("&gt;", ">") == \
            f"{MENTIONS}\n\ndlock-hold@app openvpn@alliance\nnext", text

        post("text", MENTIONS, ("\u00e4" * 99 + "\n") * 100)
        assert server.posts[1][2:] == ("text/plain; charset=utf-8", f"{MENTIONS}\n\n" + ("\u00e4" * 99 + "\n") * 19)
        for server.status in (302, 404, 503):
            assert post("json", "down") == (1, f"the webhook refused the message with status {server.status}\n")
        assert len(server.refused) == 3
        pathlib.Path(path, "curl").unlink()
        assert post("json", "down") == (1, "curl is missing: install it\n")


def test_no_name_adds_a_header_to_a_mail():
    with tempfile.TemporaryDirectory() as path:
        sendmail = pathlib.Path(path, "sendmail")
        sendmail.write_text(f'#!/bin/sh\necho "$@" >{path}/words\ncat >{path}/mail\n')
        sendmail.chmod(0o755)
        for subject, text in (("a\r\nBcc: eve", "Bcc: eve\n.\n~!id\nEND\n$(id)"), ("=?UTF-8?Q?=0ABcc:_eve?=", "\u00e4"),
                              ("\u00e4\U0001f512 " * 40 + "z", "x" * 1200)):
            assert send("alarm-mail", "ann bob@example.org\n", subject, text, f"{path}:/usr/bin")[0] == 0
            data = pathlib.Path(path, "mail").read_bytes()
            mail = parse_mail(data)
            assert pathlib.Path(path, "words").read_text().endswith(" -- ann bob@example.org\n")
            assert "Bcc" not in mail and mail["To"] == "ann, bob@example.org", data
            assert mail["Subject"] == "dlock: " + subject.replace("\r\n", "  ") and mail.get_content() == text + "\n", data
            assert data.partition(b"\n\n")[0].isascii() and max(map(len, data.splitlines())) < 999, data
        sendmail.write_text("#!/bin/sh\nexit 75\n")
        assert send("alarm-mail", "", "subject", "text", f"{path}:/usr/bin") == (75, "")


def forms_of(*lines):
    """The ways in which an editor or Ansible writes these lines."""
    return ["\n".join(lines), "\r\n".join(lines) + "\r\n", "\r\n".join(lines),
            "\ufeff" + "\r\n".join(lines), "\ufeff# saved by Notepad\r\n" + "\r\n".join(lines),
            "".join(f"\u00a0{line}\u200b\n" for line in lines),
            "# Ansible managed, do not edit\n\n" + "".join(f" {line}\t\n\n" for line in lines),
            *("".join(f"{line}{mark}no text for eve, or http://127.0.0.1:1/old\n" for line in lines)
              for mark in (" # ", "\t#", "# "))]


def test_all_addresses_of_a_file_get_the_mail():
    cases = [(text, "ann") for text in forms_of("ann")] + [(text, "root") for text in forms_of()]
    cases += [(text, "ann bob@example.org cy") for text in forms_of("ann, bob@example.org", "cy")]
    cases += [("ann,#bob\ncy#EXT#@example.org", "ann cy#EXT#@example.org"), ("ann; bob", "ann bob")]
    with tempfile.TemporaryDirectory() as path:
        sendmail = pathlib.Path(path, "sendmail")
        sendmail.write_text(f'#!/bin/sh\necho "$@" >{path}/words\ncat >{path}/mail\n')
        sendmail.chmod(0o755)
        for text, addresses in cases:
            assert send("alarm-mail", text, "subject", "text", f"{path}:/usr/bin")[0] == 0
            assert pathlib.Path(path, "words").read_bytes().endswith(f" -- {addresses}\n".encode()), text
            assert parse_mail(pathlib.Path(path, "mail").read_bytes())["To"] == addresses.replace(" ", ", "), text


def test_all_urls_of_a_file_get_the_message():
    with webhook() as one, webhook() as other:
        for lines, media_type in (((), "application/json"), (("text",), PLAIN), (("Text",), PLAIN),
                                  (("TEXT", "Json"), "application/json")):
            for text in forms_of(f"{one.url}/a#b", f"{other.url}/c,d", *lines):
                assert send("alarm-webhook", text, "subject", "text")[0] == 0, text
                assert (one.posts.pop()[1:3], other.posts.pop()[1:3]) == (("/a", media_type), ("/c,d", media_type)), text
        one.status = 503
        assert send("alarm-webhook", f"{one.url}/\n{other.url}/", "subject", "text")[0] == 1 and len(other.posts) == 1


def test_ntfy_posts_text_by_default_and_names_a_misspelt_format():
    with tempfile.TemporaryDirectory() as path, webhook() as server:
        ntfy = pathlib.Path(path, "ntfy")
        ntfy.symlink_to(ROOT / "src/dlockctl/alarm/alarm-webhook")
        assert send(ntfy, f"{server.url}/\n", "subject", "text")[0] == 0
        assert server.posts.pop()[2:] == (PLAIN, "subject\n\ntext\n")
        status, said = send(ntfy, f"{server.url}/\ntxet\n", "subject", "text")
        assert status == 0 and "expected a URL, json or text" in said and "txet" not in said, said


def test_a_program_names_a_file_in_utf_16():
    for program, line in (("alarm-mail", "ann"), ("alarm-webhook", "http://127.0.0.1:1/")):
        done = subprocess.run([ROOT / "src/dlockctl/alarm" / program], input=f"{line}\r\n".encode("utf-16"), check=False,
                              env={"PATH": "/usr/bin", "DLOCK_SUBJECT": "subject", "DLOCK_TEXT": "text"}, capture_output=True)
        assert done.returncode == 1 and done.stderr.count(b"\n") == 1 and b"UTF-16" in done.stderr, done


@needs_more_packages
def test_a_reader_of_markdown_finds_no_markup_in_a_post():
    notes = ["[pay here](http://127.0.0.1/x)", "![a](/b)", "[a][1]", "[1]: /target", "**now**", "*a* _b_ __c__ ~~d~~",
             "```", "# title", "- item", "1. item", "> quote", "<b>x</b>", "===", "***"]
    with webhook() as server:
        assert send("alarm-webhook", server.url, ":fire:", "\n\n".join([*notes, COMMAND]))[0] == 0
        text = json.loads(server.posts[0].body)["text"]
    # For CommonMark, a hair space is a space. lowdown knows only that of ASCII.
    page = subprocess.run(["lowdown", "--parse-no-autolink", "--parse-no-metadata"], input=text.replace("\u200a", " "), text=True,
                          capture_output=True, check=True).stdout
    assert set(re.findall(r"<(\w+)", page)) <= {"p", "code"} and ":fire:" not in text, page
    assert html.unescape(re.sub("[\u200a\u200b]", "", text)).split("\n\n")[1:-1] == notes, text
    assert text.endswith(COMMAND), text
