package container

import (
	"fmt"
	"path"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
)

// homeCopies is how many bytes are copied into the home directory. It is in /tmp, so they count towards the task's memory.
const homeCopies = 4 << 20

// mirrorInput gives an input a place in the working directory.
func (c *Container) mirrorInput(name string) error {
	source := "in/" + name
	info, err := c.root.Lstat(source)
	c.work[name] = &mirrored{source: source, info: info}
	c.work.addDir(path.Dir(name))
	return err
}

// planMirrors decides what the working and home directories start with, once all inputs are in place.
func (c *Container) planMirrors() (err error) {
	for _, dir := range c.Dirs {
		if parent := path.Dir(dir); parent == "." || c.work[parent].isDir() {
			c.work.addDir(dir)
		}
	}
	if dir := c.image.Folder; dir != "" {
		replaced, err := c.work.addImage(c.root, dir[1:])
		if err != nil {
			return err
		}
		if err := c.coverWithInputs(dir, replaced); err != nil {
			return unsupported("%w", err)
		}
	}
	if dir := c.image.Home; dir != "" {
		_, err = c.home.addImage(c.root, dir[1:])
	}
	c.linkFromParent()
	c.work.chooseCopies(workCopies, c.Args)
	c.home.chooseCopies(homeCopies, nil)
	return err
}

// linkFromParent makes ../NAME lead to NAME, for the entries of the working directory that the job lists.
func (c *Container) linkFromParent() {
	work := path.Base(image.WorkFolder)
	for _, variable := range c.Env {
		names, found := strings.CutPrefix(variable, image.ParentVariable+"=")
		if !found {
			continue
		}
		for name := range strings.SplitSeq(names, ":") {
			if c.work[name] != nil && name != work && !strings.Contains(name, "/") {
				c.links["out/"+name] = work + "/" + name
			}
		}
	}
}

// coverWithInputs mounts inputs over the files with the same names in one of the image's directories, so that absolute
// paths such as /app/rate.txt lead to the inputs too. The paths must not contain symbolic links.
func (c *Container) coverWithInputs(dir string, names []string) error {
	for _, name := range names {
		if err := bindReadOnly(imageDir+"/in/"+name, path.Join(imageDir, dir, name)); err != nil {
			return fmt.Errorf("mounting the input %.80q: %w", name, err)
		}
	}
	return nil
}

func (c *Container) createHome() error {
	if c.image.Home == "" {
		return nil
	}
	return c.home.create(c.root, image.HomeFolder[1:])
}
