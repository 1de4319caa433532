conda --no-deps gitea=1.25.5
debs git
