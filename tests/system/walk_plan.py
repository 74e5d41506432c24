"""Plans walks through the model, with as many different ordered pairs of steps as fit into them."""
import collections
import itertools
import random

from walk_model import MEMBER, NUMBERS, STEPS, Model, Step

# These only end a stop, a pause or a failure, so their pairs are not counted.
PAIRED = [name for name in STEPS if name not in ("start_service", "resume_job", "remove_crashing", "repair_job")]
PAIRS = frozenset(itertools.product(PAIRED, PAIRED))
# Most steps do little in a cluster without hosts or work. So such a repair is made once it has been due for so many steps.
PATIENCE = 5
REPAIRS = {
    "come_back": lambda model: len(model.find(has_lost="")) < len(NUMBERS),
    "join": lambda model: len(model.find(node=MEMBER)) < len(NUMBERS),
    "add_service": lambda model: model.find(model.working, address=0),
    "add_job": lambda model: not model.find(has_job=True),
    "add_rule": lambda model: not model.find(is_admitted=True),
    "undrain": lambda model: not model.takers and model.find(is_drained=True),
    "start_service": lambda model: model.is_stopped,
    "resume_job": lambda model: model.is_paused,
    "remove_crashing": lambda model: model.find(has_crashing=True),
    "repair_job": lambda model: model.has_failed_job,
}
# Each walk begins with three hosts that have work.
SET_UP = (Step("join", 0), Step("add_service", 0), Step("add_job", 0), Step("add_rule", 1))
WALKS, LENGTH = 12, 42


def model_after(steps):
    """They follow SET_UP. None: one of them is not possible."""
    model = Model()
    for step in (*SET_UP, *steps):
        model = model and step.after(model)
    return model


def draw(chance, model, name):
    """This step on a host where it is possible, or None. walk_site.py tries to give the service's host the number 0, so that is likeliest."""
    numbers = [*chance.sample((0, 0, 0, 1, 2), 5)]
    return next((step for number in dict.fromkeys(numbers) if (step := Step(name, number)).outcome(model)), None)


def find_way(chance, model, last, missing):
    """The fewest random steps that end with a missing pair. Empty: none were found."""
    for length in range(1, 7):
        for _ in range(100):
            first, second = chance.choice(missing)
            names = [second] if length == 1 else [*chance.choices(list(STEPS), k=length - 2), first, second]
            if length == 1 and first != last:
                continue
            way, reached = [], model
            for name in names:
                if not (step := draw(chance, reached, name)):
                    break
                way.append(step)
                reached = step.after(reached)
            else:
                return way
    return []


def plan_walk(chance, missing):
    """Takes its pairs out of the set."""
    steps, model = [], model_after([])
    waited = dict.fromkeys(REPAIRS, 0)
    while len(steps) < LENGTH and missing:
        last = steps[-1].name if steps else SET_UP[-1].name
        due = [name for name in REPAIRS if waited[name] >= PATIENCE]
        # A repair that makes a new pair costs nothing. After it come the steps that begin the most missing pairs.
        counts = collections.Counter(first for first, _ in missing)
        new = [name for name in chance.sample(PAIRED, len(PAIRED)) if (last, name) in missing]
        new.sort(key=lambda name: (not waited.get(name), -counts[name]))
        step = next(filter(None, (draw(chance, model, name) for name in due + new)), None)
        way = [step] if step else find_way(chance, model, last, sorted(missing))
        if not way:
            break
        for step in way:
            missing.discard((last, last := step.name))
            steps.append(step)
            model = step.after(model)
            waited = {name: waited[name] + 1 if is_due(model) else 0 for name, is_due in REPAIRS.items()}
    return steps


def plan(seed):
    """Returns the walks, and the number of their pairs."""
    chance, missing = random.Random(seed), set(PAIRS)
    return [plan_walk(chance, missing) for _ in range(WALKS)], len(PAIRS - missing)


def shorten(steps):
    """Fewer steps that lead to the same model."""
    goal = model_after(steps)
    for size in range(len(steps), 0, -1):
        for begin in range(len(steps) - size + 1):
            if model_after(shorter := steps[:begin] + steps[begin + size:]) == goal:
                return shorten(shorter)
    return steps
