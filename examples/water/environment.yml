channels: [conda-forge]
dependencies: [gromacs]
