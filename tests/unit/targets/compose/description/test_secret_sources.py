"""Which values of a model are secrets. Compose has put those of `env_file` in `environment`."""

import pytest

from straybit.quoting import gate
from straybit.targets.compose.description.secret_sources import learn_secrets


@pytest.fixture
def learn(tmp_path):
    """A function that learns the secrets of one service, whose compose file has `written`."""

    def learn(environment, written="", secrets=None, **service):
        (tmp_path / "compose.yaml").write_text(written)
        services = {"web": {"environment": environment, **service}}
        model = {"name": "shop", "services": services, "secrets": secrets}
        learn_secrets(model, [tmp_path / "compose.yaml"], [])

    return learn


def test_only_values_from_elsewhere_are_masked(learn):
    """Whoever has the compose file can read what is written there, including a default."""
    environment = {"A": "old-plum-tree", "B": "young-pear-tree", "C": "tall-fig-tree"}
    learn(environment, written="B: young-pear-tree\nC: ${FIG:-tall-fig-tree}")
    assert gate.mask(" ".join(environment.values())) == "*** young-pear-tree tall-fig-tree"


@pytest.mark.parametrize(
    ("variable", "value", "name"),
    [
        ("POSTGRES_DB", "plum2027_live", "plum2027_live"),
        ("POSTGRES_USER", "plum_owner", "plum_owner"),
        ("URL", "mysql://ada:old-plum-tree@far.test/plum_live", "plum_live"),
        ("UPLOAD_DIR", "media/plum_photos", "/app/media/plum_photos"),
        ("ORDER_QUEUE", "plum_orders", "plum_orders"),
        ("SMTP_HOST", "mail.plum.test", "mail.plum.test"),
        ("RELEASE", "2.14.0-plum", "shop:2.14.0-plum"),
        ("DISK", "plum-disk-2027", "plum-disk-2027"),
    ],
)
def test_names_stay_readable(learn, variable, value, name):
    """Reports and advice need them."""
    mount = {"source": "plum-disk-2027", "target": "/data"}
    learn({variable: value}, image="shop:2.14.0-plum", volumes=[mount])
    assert gate.mask(name) == name


def test_a_password_is_no_database_by_its_last_word(learn):
    """Some people put the subject last."""
    learn({"PASSWORD_DB": "old-plum-tree"})
    assert gate.mask("old-plum-tree") == "***"


def test_secrets_come_from_files_and_variables(learn, tmp_path, monkeypatch):
    """One that names a database stays readable, and one that cannot be read stops nothing."""
    monkeypatch.setenv("FRUIT", "young-pear-tree")
    (tmp_path / "signing").write_text("quince\r\n", encoding="utf-8-sig")
    (tmp_path / "name").write_text("plum_live\n")
    (tmp_path / "keystore").write_bytes(bytes(range(256)))
    secrets = {
        name: {"file": str(tmp_path / name)} for name in ("signing", "name", "keystore", "no")
    }
    secrets |= {"fruit": {"environment": "FRUIT"}, "other": {"external": True}}
    learn({"POSTGRES_DB_FILE": "/run/secrets/name"}, secrets=secrets)
    assert gate.mask("quince young-pear-tree plum_live") == "*** *** plum_live"


def test_a_written_dollar_sign_is_no_secret(learn):
    """The compose file has two for it. Advice must be able to name such a folder."""
    learn({"FOLDER": "/srv/it's $HOME"}, written="FOLDER: /srv/it's $$HOME")
    assert gate.mask("/srv/it's $HOME") == "/srv/it's $HOME"
