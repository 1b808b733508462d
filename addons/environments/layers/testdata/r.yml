channels: [conda-forge]
dependencies: [r-base, gfortran, gfortran_linux-64, proj]
