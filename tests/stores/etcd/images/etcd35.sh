# Part of .ci/store-image. etcd35 is the version of the next release of Debian.
apt-get indextargets --no-release-info --format 'deb $(REPO_URI) trixie main' 'Release: bookworm' | sort -u >trixie.list
printf 'Dir::Etc::SourceList "%s";\nDir::Etc::SourceParts "-";\n' "$work/trixie.list" >apt.conf
APT_CONFIG=$work/apt.conf from_debian etcd-server etcd-client
add debian/usr/bin/{etcd,etcdctl}
