package autocert

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ahelme/comfyume/cluster/folder"
)

const recordFile = "acme.json"

// record holds the ACME state in the gateway's state folder. A local copy of the certificate lets
// the gateway serve HTTPS, and keep a new certificate, while the workshop has no leader.
type record struct {
	AccountKey  []byte   `json:"account_key"`
	PEM         string   `json:"pem"`       // the certificate's key and chain
	Directory   string   `json:"directory"` // of the authority that issued it
	OrderedHere bool     `json:"ordered_here"`
	Schedule    schedule `json:"schedule"`
}

// readRecord starts a new record if the file is missing or corrupt.
func readRecord(dir string) (r record, err error) {
	raw, err := os.ReadFile(filepath.Join(dir, recordFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return r, fmt.Errorf("could not read the saved certificate: %w", err)
	}
	if json.Unmarshal(raw, &r) != nil {
		r = record{}
	}
	if _, err = x509.ParseECPrivateKey(r.AccountKey); err != nil {
		_, r.AccountKey, err = newKey()
	}
	return r, err
}

func (r *record) write(dir string) error {
	raw, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return folder.Write(filepath.Join(dir, recordFile), raw)
}

func newKey() (key *ecdsa.PrivateKey, der []byte, err error) {
	if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err == nil {
		der, err = x509.MarshalECPrivateKey(key)
	}
	return key, der, err
}

// parsePair returns nil unless text has a certificate and its key.
func parsePair(text string) *tls.Certificate {
	pair, err := tls.X509KeyPair([]byte(text), []byte(text))
	if err != nil {
		return nil
	}
	return &pair
}
