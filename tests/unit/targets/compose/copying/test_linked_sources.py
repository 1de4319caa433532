"""The sources of mounts whose path has a link."""

from straybit.targets.compose.copying.linked_sources import follow_inner_links


def test_only_links_inside_another_source_are_followed(tmp_path):
    """The project itself is behind a link, which stays."""
    real, project, outside = (tmp_path.resolve() / name for name in ("real", "shop", "outside"))
    real.mkdir()
    project.symlink_to(real)
    (real / "data").symlink_to(outside)
    (real / "current").symlink_to("releases/2")
    sources = [project, project / "data", project / "current/logs", project / "plain"]
    mounts = [{"type": "bind", "source": str(source)} for source in sources]
    volume = {"driver_opts": {"o": "bind", "device": str(project / "data/db")}}

    model = follow_inner_links({"services": {"app": {"volumes": mounts}}, "volumes": {"v": volume}})

    expected = [project, outside, project / "releases/2/logs", project / "plain"]
    assert [one["source"] for one in model["services"]["app"]["volumes"]] == [*map(str, expected)]
    assert model["volumes"]["v"]["driver_opts"]["device"] == str(outside / "db")
    assert mounts[1]["source"] == str(project / "data")
