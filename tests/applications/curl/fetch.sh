debs curl
