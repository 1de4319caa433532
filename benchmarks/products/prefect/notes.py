"""The flow that the worker runs."""

from prefect import flow


@flow
def note() -> None:
    print("noted")


if __name__ == "__main__":
    source = flow.from_source("/opt/prefect", "notes.py:note")
    source.deploy("notes", work_pool_name="local-pool")
