package forks

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// maxGeneration limits unverified markers. It is far beyond any clock, and leaves room for later generations.
const maxGeneration = 1 << 40

// marker announces a takeover or a restore in the backups.
type marker struct {
	Schema   int                `json:"schema_version"`
	Workshop cluster.WorkshopID `json:"workshop"`
	Server   string             `json:"server"`
	cluster.Fork
	Signature []byte `json:"signature"`
}

func (m *marker) signedText() []byte {
	return fmt.Appendf(nil, "comfyume generation 1\x00%q %q %q %q %d %d %d %t", m.Workshop, m.Server, m.Generation, m.Parent, m.Index, m.At, m.Made, m.Restore)
}

func encodeMarker(workshop cluster.WorkshopID, server string, f cluster.Fork, key ed25519.PrivateKey) ([]byte, error) {
	f.Rows, f.Terms = nil, nil // Markers are small, and aren't encrypted.
	m := marker{Schema: 1, Workshop: workshop, Server: server, Fork: f}
	m.Signature = ed25519.Sign(key, m.signedText())
	return json.Marshal(m)
}

// decodeMarker returns nil for a corrupt marker.
func decodeMarker(raw []byte) *marker {
	var m marker
	if json.Unmarshal(raw, &m) != nil || m.Generation.Number > 2*maxGeneration {
		return nil
	}
	m.Rows = nil // They aren't signed.
	return &m
}

// follows reports whether m, which may be nil, is a later generation of the same workshop.
func (m *marker) follows(l cluster.Lineage) bool {
	return m != nil && m.Workshop == l.Cluster && m.Generation.Compare(l.Generation) > 0
}

// replaces reports whether m is later than other, which may be nil.
func (m *marker) replaces(other *marker) bool {
	return other == nil || m.Generation.Compare(other.Generation) > 0
}

// isTakeoverBy reports whether the holder of one of the keys signed m as a takeover.
func (m *marker) isTakeoverBy(keys []ed25519.PublicKey) bool {
	return !m.Restore && slices.ContainsFunc(keys, func(key ed25519.PublicKey) bool { return ed25519.Verify(key, m.signedText(), m.Signature) })
}
