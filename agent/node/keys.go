package node

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/ahelme/comfyume/cluster/folder"
)

// signingFile holds what this node signs sessions and sign-in links with, 0600.
// It never leaves the machine: the table has the public half only.
const signingFile = "signing-key"

// signingKey reads the key of a state folder, or makes it once. A node without
// its old one makes another: who signed in there signs in again.
func signingKey(dir string) (ed25519.PrivateKey, error) {
	seed, err := KeptKey(dir, signingFile)
	if err != nil {
		return nil, err
	}
	return ed25519.NewKeyFromSeed(seed), nil
}

// KeptKey reads 32 random bytes of a state folder, or makes them once.
func KeptKey(dir, name string) ([]byte, error) {
	path := filepath.Join(dir, name)
	b, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("could not read the %s file: %w", name, err)
	}
	if key, err := hex.DecodeString(strings.TrimSpace(string(b))); err == nil && len(key) == ed25519.SeedSize {
		return key, nil
	}
	key := make([]byte, ed25519.SeedSize)
	_, _ = rand.Read(key) // never fails: it ends the process instead
	return key, folder.Write(path, []byte(hex.EncodeToString(key)+"\n"))
}

// Keys are the public keys of the nodes that may sign: those that hold the table
// and have not left. Machines that only run jobs are rented, and sign nothing.
func (c *Core) Keys() (out []ed25519.PublicKey) {
	for _, n := range c.Machine.Nodes() {
		if n.Core() && n.Left == 0 && len(n.Key) == ed25519.PublicKeySize {
			out = append(out, ed25519.PublicKey(n.Key))
		}
	}
	return out
}
