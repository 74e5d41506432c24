"""A lock cannot go to another process, but its name can."""
from programs import run_alone


def test_pickling_a_lock_says_to_pass_its_name():
    *errors, name = run_alone("""
        import copy, dlock, multiprocessing, pickle

        def work(name):
            with dlock.lock(name) as held:
                return held.lock

        lock = dlock.lock("a")
        with multiprocessing.get_context("fork").Pool(1) as pool:
            with copy.copy(lock) as held:
                for thing in lock, held, {"in": [dlock.lock("a", "b", on_lost=lambda: None)]}:
                    for send in pickle.dumps, lambda thing: pickle.dumps(thing, 0), copy.deepcopy, lambda thing: pool.apply(work, [thing]):
                        try:
                            send(thing)
                        except ValueError as error:
                            print(error)
            print(pool.apply(work, ["a"]))
    """)
    assert errors == ["a lock cannot be pickled: pass the name of the lock, and call dlock.lock(name) in the other process"] * 12
    assert name == "a"
