package publisher

import (
	"context"

	"github.com/sheafgrid/sheaf/publisher/software"
)

// planImage makes the job's own image its program.
func (pl *planner) planImage(ctx context.Context, p *Plan) error {
	image, err := readImage(ctx, pl.job(), pl.progress)
	if err != nil {
		return err
	}
	pl.addVersion(p, pl.App, p.addImage(image, "image "+pl.Image, pl.local(pl.Image)), image.Meter)
	p.Spec.Args = image.Args
	return nil
}

// addImage adds an image's layers and warnings to the plan, and returns its manifest.
func (p *Plan) addImage(image *software.Image, what, file string) Blob {
	for _, l := range image.Layers {
		p.add(Blob{Digest: l.Digest, Size: l.Size, What: l.What, File: file, Public: l.Public, open: l.Open})
	}
	for _, program := range image.Earlier {
		p.earlier = append(p.earlier, memoryBlob(what, file, program))
	}
	p.Spec.Image, p.Warnings = new(image.Needs), append(p.Warnings, image.Warnings...)
	return memoryBlob(what, file, image.Manifest)
}

// EarlierPrograms returns the programs that earlier releases made of the same files. They are not uploaded, but
// recomputing those releases' results needs them.
func (p *ChainPlan) EarlierPrograms() (blobs []Blob) {
	for _, step := range p.steps {
		blobs = append(blobs, step.earlier...)
	}
	return blobs
}
