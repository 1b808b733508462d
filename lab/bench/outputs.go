package bench

// SetOutputSize sets the size of each task's output, in bytes. It must be called before Prepare.
func (b *LoadedCluster) SetOutputSize(size int) { b.outputSize = size }
