package files

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// Proxies are what pages show in place of a result, since level 6. They go with its row and take
// none of the user's space.
type Proxies struct {
	Poster cluster.Ref `cbor:"1,keyasint,omitempty"` // a JPEG, at most PosterSide pixels wide and high
	Proxy  cluster.Ref `cbor:"2,keyasint,omitempty"` // H.264 in MP4 of a film, a JPEG of a picture; "" = the result is shown itself
	Millis int64       `cbor:"3,keyasint,omitempty"` // a film's length; 0 = a picture
}

// Bounds of proxies.
const (
	PosterSide = 480
	MaxProxy   = 256 << 20 // bytes
)

// Refs are those that there are.
func (p Proxies) Refs() []cluster.Ref {
	return slices.DeleteFunc([]cluster.Ref{p.Poster, p.Proxy}, func(r cluster.Ref) bool { return r == "" })
}

func (p Proxies) valid() bool {
	return p == Proxies{} || p.Poster.Valid() && (p.Proxy == "" || p.Proxy.Valid()) && p.Millis >= 0
}

// OnlyProxies reports whether the command enters no new file.
func (c *PutOutputs) OnlyProxies() bool {
	return !slices.ContainsFunc(c.Outputs, func(o NewOutput) bool { return o.Proxies.Poster == "" })
}

// WithoutProxies is the command for levels below 6, where it enters the same files once more.
func (c *PutOutputs) WithoutProxies() cluster.Command {
	older := *c
	older.Outputs = slices.Clone(c.Outputs)
	for i := range older.Outputs {
		older.Outputs[i].Proxies = Proxies{}
	}
	return &older
}
