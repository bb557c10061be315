package status

import "github.com/ahelme/comfyume/cluster"

// Render is a cut, or the proxy of an upload, that a gateway is encoding on its CPU.
type Render struct {
	ID          string       `json:"id"`
	User        cluster.User `json:"user"`
	Proxy       bool         `json:"proxy,omitempty"`
	Length      float64      `json:"length"` // of the video, in seconds
	Percent     int          `json:"percent"`
	SecondsLeft int          `json:"seconds_left"`
}
