"""Completion of dlockctl's command lines in bash, zsh and fish, as who types them sees it."""
import fcntl
import os
import pathlib
import pty
import re
import select
import struct
import subprocess
import tempfile
import termios

import wire
from kinds import needs_more_packages
from nodes import DLOCKCTL, PATIENCE, ROOT, Cluster, wait_until

COMPLETIONS = ROOT / "packaging/completions"
PROMPT = "next: "
BEGIN = {
    "bash": f"""PS1="{PROMPT}"; bind 'set show-all-if-ambiguous on' 'set completion-query-items 0' 'set page-completions off' 'set enable-bracketed-paste off'
. /usr/share/bash-completion/bash_completion; . {COMPLETIONS}/dlockctl""",
    "zsh": f"""PS1='{PROMPT}' PROMPT_EOL_MARK= LISTMAX=100000; unset zle_bracketed_paste; zstyle ':completion:*' insert-tab false
fpath=({COMPLETIONS} $fpath); autoload -Uz compinit; compinit -u -D""",
}
START = {"bash": ["bash", "--norc", "--noprofile", "-i"], "zsh": ["zsh", "-f", "-i"]}


class Terminal:
    """A shell that a person types into. The terminal is so large that no list is cut."""

    def __init__(self, shell, environment):
        self.commands = 0
        self.master, slave = pty.openpty()
        fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("HHHH", 1000, 400, 0, 0))
        self.process = subprocess.Popen(["setsid", "--ctty", *START[shell]], stdin=slave, stdout=slave, stderr=slave, env={**environment, "TERM": "dumb"})
        os.close(slave)
        self.type(BEGIN[shell] + "\n")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        os.close(self.master)

    def type(self, text):
        """Types text, deletes the command line before the shell runs it, and returns the output."""
        self.commands += 1
        os.write(self.master, f"{text}\x15echo end-$(({self.commands}+0))\n".encode())
        seen = b""
        while PROMPT.encode() not in seen.partition(f"end-{self.commands}\r\n".encode())[2]:
            assert select.select([self.master], [], [], 10 * PATIENCE)[0], f"the shell hangs: {seen}"
            seen += os.read(self.master, 65536)
        return seen.decode()

    def shows(self, text, typed):
        """Completion offers nothing when a node's answer takes more than a second."""
        wait_until(lambda: text in self.type(typed), f"{text} after {typed!r}")


def environment_of(home, **more):
    return {"PATH": f"{pathlib.Path(DLOCKCTL).parent}:{os.environ['PATH']}", "HOME": str(home), **more}


def fish(line, environment):
    """The words that fish offers."""
    done = subprocess.run(["fish", "--no-config", "-c", f"source {COMPLETIONS}/dlockctl.fish; complete -C $argv[1]", line], capture_output=True, text=True,
                          timeout=10 * PATIENCE, env=environment, check=True)
    return [offered.split("\t")[0] for offered in done.stdout.splitlines()]


def options_of(text):
    return set(re.findall(r"(?<![^\s])--[a-z]+(?:-[a-z]+)*", text))


def helped():
    """What the help shows: {command: its options}."""
    commands = re.findall(r"^  ([a-z][a-z-]*)[ ,]", subprocess.run([DLOCKCTL, "help", "--all"], capture_output=True, text=True, check=True).stdout, re.M)
    helps = {command: subprocess.run([DLOCKCTL, "help", "--all", command], capture_output=True, text=True, check=True).stdout for command in commands}
    # Options stand before the column of what is said of them.
    return {command: options_of("\n".join(line[:26].replace("[", " ") if line[25:26] == " " else line for line in text.splitlines() if line.startswith("  -")))
            for command, text in helps.items()}


@needs_more_packages
def test_every_command_and_option_in_the_help_is_completed():
    options = helped()
    assert len(options) > 25 and "--conflict-exit-code" in options["run"] and "--wait" in options["lock"] and "--server" in options["whoami"]
    # A shell keeps files in its home.
    with tempfile.TemporaryDirectory() as home:
        environment = environment_of(home)
        for shell in START:
            with Terminal(shell, environment) as terminal:
                assert set(options) <= set(terminal.type("dlockctl \t").split()), shell
                for command, expected in options.items():
                    shown = terminal.type(f"dlockctl {command} --\t")
                    assert options_of(shown) == expected, (shell, command, shown)
        assert set(fish("dlockctl ", environment)) == set(options)
        for command, expected in options.items():
            assert set(fish(f"dlockctl {command} --", environment)) == expected, ("fish", command)


@needs_more_packages
def test_names_are_completed_as_they_are_and_nothing_of_what_they_say_is_run():
    with Cluster(followers=1) as cluster:
        ran = cluster.directory / "ran"
        names = {"zz/\\$": f"zz/$(touch${{IFS}}{ran})", "zz/a\\ ": "zz/a b", "zz/c:d=": "zz/c:d=e f", "zz/q": "zz/q'\"`\\;"}
        environment = environment_of(cluster.directory, DLOCK_SERVER=cluster.leader.address)
        # bash writes a letter that it cannot print as $'...', which means something else in double quotes.
        hidden = f'"\u0378$(touch${{IFS}}{ran})'
        with wire.Connection(cluster.leader.address, client="owner") as connection:
            for name in (*names.values(), hidden):
                connection.preempt(name)
        for shell in START:
            with Terminal(shell, environment) as terminal:
                for typed, name in names.items():
                    terminal.shows(f"{name}: owner owner,", f"dlockctl check {typed}\t | cat\n")
                if shell == "bash":
                    terminal.type("""dlockctl check "\t" # '\n""")
                terminal.shows("sha256sum", "dlockctl run --ttl=5s zz/x sha256su\t")
                terminal.shows("transfer follower-1", "dlockctl transfer fol\t")
                terminal.shows(f"{COMPLETIONS}/dlockctl.fish", f"dlockctl fence {COMPLETIONS}/dlockctl.f\t")
        wait_until(lambda: set(fish("dlockctl check zz/", environment)) == set(names.values()), "fish offers names")
        wait_until(lambda: fish("dlockctl check zz/a\\ ", environment) == ["zz/a b"], "fish offers the rest of a name")
        assert fish("dlockctl run --ttl=5s zz/x sha256su", environment) == ["sha256sum"]
        assert fish(f"dlockctl fence {COMPLETIONS}/dlockctl.f", environment) == [f"{COMPLETIONS}/dlockctl.fish"]
        assert not ran.exists()
