#!/bin/sh
# step.sh SEED STEP simulates one more picosecond of 216 water molecules, and prints their mean potential energy.
# It continues from start.cpt, which the first step does not have.
set -eu

printf 'gen-seed = %s\nld-seed = %s\nnsteps = %s\n' "$1" "$1" "$(($2 * 500))" | cat md.mdp - >run.mdp
{
	gmx solvate -cs spc216 -box 1.86206 -o water.gro
	gmx grompp -f run.mdp -c water.gro -p topol.top -o md.tpr
	gmx mdrun -s md.tpr -cpi start.cpt -cpo md.cpt -noappend -reprod
} >&2
echo Potential | gmx energy -f ener.part*.edr | awk '$1 == "Potential" { print "energy=" $2 }'
