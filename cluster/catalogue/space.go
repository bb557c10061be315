package catalogue

import (
	"cmp"
	"fmt"
	"slices"
)

// Space holds the total size of the models that a new machine downloads.
type Space struct {
	Bytes   int64
	Unsized int // models whose links haven't given a size
}

// Estimates of what else is stored with the models.
const (
	softwareBytes = 10e9 // ComfyUI with PyTorch, or its archive on a shared volume
	systemBytes   = 25e9 // Ubuntu with CUDA, and room for jobs' files
	unsizedGB     = 20   // a video model
)

// Space adds up the models that templates require or that have been requested for every machine.
func (t *Table) Space() (s Space) {
	for i := range t.models {
		m := &t.models[i]
		if m.Wanted == 0 && len(m.RequiredBy()) == 0 {
			continue
		}
		size := m.ExpectedSize()
		for _, h := range t.holdings {
			c, _ := h.Copy(m.ID)
			size = cmp.Or(size, c.Size)
		}
		if j := slices.IndexFunc(m.Sources, func(s Source) bool { return s.Size > 0 }); size == 0 && j >= 0 {
			size = m.Sources[j].Size
		}
		s.Bytes += min(max(size, 0), MaxSize)
		if size == 0 && m.Link != "" {
			s.Unsized++
		}
	}
	return s
}

// VolumeGB is the smallest shared volume that holds the models of known size.
func (s Space) VolumeGB() int64 { return withFreeSpace(s.Bytes + softwareBytes) }

// DiskGB is the smallest system disk that holds the models of known size.
func (s Space) DiskGB() int64 { return withFreeSpace(s.Bytes + softwareBytes + systemBytes) }

// RoomyDiskGB also allows for the models of unknown size, and for one more that is added later.
func (s Space) RoomyDiskGB() int64 { return s.DiskGB() + int64(s.Unsized+1)*unsizedGB }

// withFreeSpace adds what downloads leave free: a tenth of the disk, but at most 20 GB.
func withFreeSpace(used int64) (gb int64) { return roundUpGB(used + min((used+8)/9, 20e9)) }

func roundUpGB(bytes int64) int64 { return (bytes + 1e9 - 1) / 1e9 }

// String describes the total, as the subject of a sentence.
func (s Space) String() string {
	if s.Unsized > 0 {
		return fmt.Sprintf("the models (%d GB, plus %d of unknown size)", roundUpGB(s.Bytes), s.Unsized)
	}
	return fmt.Sprintf("the models (%d GB)", roundUpGB(s.Bytes))
}
