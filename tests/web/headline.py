"""Reads the list of problems from the dashboard and from the metrics."""

import json
import re


def headline(page):
    """{level: good, warning, bad or unknown; title; tab; text: the whole header, with each sentence}"""
    return page.run(
        "({ level: document.querySelector('#verdict').dataset.level, title: document.querySelector('h1').textContent,"
        " tab: document.title, text: document.querySelector('#verdict').textContent })"
    )


def problems_in_metrics(text):
    """[(kind, subject)], worst first. text: the answer to /metrics."""
    samples = re.findall(r'^dlock_problem\{kind="([\w-]+)",subject=(".*"),may_heal="\w+"\} 1$', text, re.M)
    (count,) = re.findall(r"^dlock_problems (\d+)$", text, re.M)
    assert min(int(count), 1000) == len(samples), text
    return [(kind, json.loads(subject)) for kind, subject in samples]
