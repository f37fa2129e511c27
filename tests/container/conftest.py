import pytest

from sandbox import IMAGE, Sandbox


@pytest.fixture(scope="session")
def private_network():
    if not IMAGE:
        pytest.skip("needs the image and a network of its own: make containers")


@pytest.fixture
def sandbox(private_network, tmp_path):
    made = Sandbox(tmp_path)
    yield made
    made.close()
