package client

import (
	"context"
	"errors"
)

// A tab runs no images, and so its client need not carry the code that unpacks them.

const unfinished = "new-"

var errImage = errors.New("container images cannot run in a browser")

func imageSize(string) (int64, error)     { return 0, errImage }
func discardImage(string) (string, error) { return "", errImage }

func (*run) gatherImage(context.Context, *cached) (*cached, error) { return nil, errImage }
