// Package sheaf embeds the files that a program needs from all over the repository. The program itself is cmd/sheaf.
package sheaf

import "embed"

// PythonRecipe holds deploy/python/build.sh and all that it reads, so that the runtime can be built without a checkout.
//
//go:embed deploy/python/*.sh deploy/python/freeze.py deploy/python/order.* deploy/python/patches deploy/python/src/*.* task/matmul/matmul.h
var PythonRecipe embed.FS
