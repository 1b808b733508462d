package task

import "fmt"

// Bounds of a container image.
const (
	MaxImage  = int64(8) << 30 // bytes of its layers, unpacked
	MaxLayers = 128            // Docker's own bound
)

// NewestImage is the image version that new jobs get by default.
const NewestImage = 4

// Image is what a job needs whose program is a container image. The program's blob is only a manifest, which names the
// same layers; they stand here so that coordinators know what to keep, and who has room for it.
type Image struct {
	Layers []Input `msgpack:"l"` // without paths or pieces
	Disk   int64   `msgpack:"d"` // bytes that a volunteer's disk must have for it

	// Version3 marks an image of version 3. It has the meters of version 2, but only clients with Image3Support get it.
	Version3 bool `msgpack:"v,omitempty" since:"4"`

	// Strict marks an image of version 4, or one of version 1 that refuses what it cannot provide. Only clients that say
	// so can run it.
	Strict bool `msgpack:"s,omitempty" since:"5"`
}

// IsImage reports whether a program with a meter is a container image. A task's arguments are then its whole command.
func IsImage(meter uint16) bool { return meter >= MeterImageAMD64 && meter <= MeterPinnedAMD64 }

// IsImage2 reports whether a program with a meter is an image of version 2 or later.
func IsImage2(meter uint16) bool { return meter >= MeterImage2AMD64 && IsImage(meter) }

// ImageSupport is what a client reports as its newest meter if it can run images of version 2. It implies SetupSupport.
// No program is published with this number, so the next real meter must be higher.
const ImageSupport uint16 = 6

// Image3Support is the same for images of version 3. It implies all meters of WebAssembly up to 8.
const Image3Support uint16 = 9

// Check refuses what breaks a bound.
func (m *Image) Check() error {
	if len(m.Layers) == 0 || len(m.Layers) > MaxLayers {
		return fmt.Errorf("has %d layers; expected 1 to %d", len(m.Layers), MaxLayers)
	}
	// What cannot be compressed grows a little, and has headers.
	left := 2 * MaxImage
	for i, l := range m.Layers {
		if left -= l.Size; l.Blob.IsZero() || l.Size < 1 || left < 0 || l.Path != "" || !l.Pieces.IsZero() {
			return fmt.Errorf("has an invalid layer (number %d, %d bytes)", i+1, l.Size)
		}
	}
	if m.Disk < 1 || m.Disk > 3*MaxImage {
		return fmt.Errorf("declares an invalid disk size of %d bytes", m.Disk)
	}
	return nil
}

// validateImage sees to it that a job has one image at most, and a command wherever that runs.
func (s *JobSpec) validateImage() error {
	reduces := s.Reduce != nil && IsImage(s.Reduce.Meter)
	switch {
	case IsImage(s.Meter) != (s.Image != nil):
		return refuse("image: a job must list layers if, and only if, its program is an image")
	case reduces && (s.Reduce.Program != s.Program || s.Reduce.Meter != s.Meter):
		return refuse("reduce: the command must run in the job's own image")
	case reduces && len(s.Reduce.Args) == 0:
		return refuse("reduce.command: the command is empty")
	case s.Image == nil:
		return nil
	case len(s.Args) == 0 && s.Split.Kind != SplitExams: // whose tasks bring their own
		return refuse("command: the command is empty")
	}
	if err := s.Image.Check(); err != nil {
		return refuse("image: the image %v", err)
	}
	return nil
}

// ImageDisk is how many bytes of a volunteer's disk the image of a level's program needs; 0 where that has none.
func (s *JobSpec) ImageDisk(level uint8) uint64 {
	if s.Image == nil || !IsImage(s.MeterOf(level)) {
		return 0
	}
	return uint64(s.Image.Disk)
}

// LockInput is the input that lists the packages of an image that was built from requirements.
const LockInput = ".sheaf.lock"

const maxLockBytes = 1 << 20

// Lock returns the job's LockInput, or nil. It is there even if an earlier release has deleted the job's other inputs.
func (s *JobSpec) Lock() *Input {
	for i, in := range s.Inputs {
		if IsImage2(s.Meter) && in.Path == LockInput && in.Size <= maxLockBytes {
			return &s.Inputs[i]
		}
	}
	return nil
}
