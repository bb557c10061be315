package jobs

import "github.com/ahelme/comfyume/cluster"

// MaxPeaks is how many forms a SharedGPU remembers.
const MaxPeaks = 512

// SharedGPU describes a GPU that several workers use. It travels in their claims and is never stored.
type SharedGPU struct {
	Workers []cluster.WorkerID `cbor:"1,keyasint" json:"workers"`
	// Capacity is the memory that jobs can use, in bytes.
	Capacity int64 `cbor:"2,keyasint" json:"capacity"`
	// Peaks is the memory that a job needs, by its Form.
	Peaks map[string]int64 `cbor:"3,keyasint,omitempty" json:"peaks,omitempty"`
	// Updated orders the descriptions of one GPU. It is its machine's time, in milliseconds since 1970.
	Updated int64 `cbor:"4,keyasint" json:"updated"`
}

// Peak returns the memory to set aside for a job, and whether its form has been measured. A job
// that has not been measured takes the whole GPU.
func (g *SharedGPU) Peak(form string) (bytes int64, measured bool) {
	if peak := g.Peaks[form]; peak > 0 {
		return min(peak, g.Capacity), true
	}
	return g.Capacity, false
}

// Fits reports whether a job may start while other jobs need this much memory. Any job may run alone.
func (g *SharedGPU) Fits(form string, others int64) bool {
	peak, _ := g.Peak(form)
	return others == 0 || peak <= g.Capacity-others
}
