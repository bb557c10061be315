package signin

import (
	"crypto/ed25519"
	"time"

	"github.com/ahelme/comfyume/cluster/people"
)

const (
	probeKind people.PassKind = "probe"
	probeLife                 = 5 * time.Minute // allows for servers whose clocks differ
)

// NewProbeToken lets the server that has key test the workshop's public address. The token signs
// nobody in, because whatever answers at that address receives it.
func NewProbeToken(key ed25519.PrivateKey, now time.Time) (string, error) {
	signer := SignIn{cfg: Config{Key: key}}
	return signer.write(pass{Kind: probeKind, Until: now.Add(probeLife).UnixMilli()})
}

// IsProbeToken reports whether text is an unexpired probe token from any server of this workshop.
func (s *SignIn) IsProbeToken(text string) bool {
	p, err := s.read(text)
	return err == nil && p.Kind == probeKind && s.cfg.Now().UnixMilli() < p.Until
}
