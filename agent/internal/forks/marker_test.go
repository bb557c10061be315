package forks

import (
	"bytes"
	"crypto/ed25519"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster"
)

func TestOnlyAnIntactTakeoverHolds(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	keys := []ed25519.PublicKey{key.Public().(ed25519.PublicKey)}
	ours := cluster.Lineage{Cluster: "ours", Generation: cluster.Generation{Number: 5, Mark: "a"}}
	encode := func(workshop cluster.WorkshopID, number uint64, restore bool, key ed25519.PrivateKey) []byte {
		raw, err := encodeMarker(workshop, "mac", cluster.Fork{Generation: cluster.Generation{Number: number, Mark: "a"}, Restore: restore, Rows: []byte("private")}, key)
		if err != nil || bytes.Contains(raw, []byte("rows")) {
			t.Fatalf("got %s, %v", raw, err)
		}
		return raw
	}
	holds := func(raw []byte) bool { m := decodeMarker(raw); return m.follows(ours) && m.isTakeoverBy(keys) }
	valid := encode("ours", 6, false, key)
	if !holds(valid) {
		t.Error("a takeover doesn't hold")
	}
	for name, raw := range map[string][]byte{
		"another workshop": encode("theirs", 6, false, key),
		"this generation":  encode("ours", 5, false, key),
		"a restore":        encode("ours", 6, true, key),
		"a huge number":    encode("ours", 1<<64-1, false, key),
		"an unknown key":   encode("ours", 6, false, ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize))),
		"half a marker":    valid[:len(valid)/2],
	} {
		if holds(raw) {
			t.Errorf("%s holds", name)
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		changed := slices.Clone(valid)
		changed[random.IntN(len(changed))] = byte(random.IntN(128))
		if holds(changed) && !bytes.Equal(decodeMarker(changed).signedText(), decodeMarker(valid).signedText()) {
			t.Errorf("%s holds", changed)
		}
	}
}
