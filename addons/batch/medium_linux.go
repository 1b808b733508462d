package batch

import "golang.org/x/sys/unix"

func mediumOf(dir string) medium {
	const lustre, gpfs, beegfs, panfs = 0x0bd00bd0, 0x47504653, 0x19830326, 0xaad7aaea
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil {
		return onDisk
	}
	switch uint32(stat.Type) {
	case unix.TMPFS_MAGIC, unix.RAMFS_MAGIC:
		return inMemory
	case unix.NFS_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.AFS_SUPER_MAGIC, lustre, gpfs, beegfs, panfs:
		return onNetwork
	}
	return onDisk
}
