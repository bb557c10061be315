package connections

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/state"
)

// KeyFile is the file in a server's state folder that holds the keys, one per line in hexadecimal.
const KeyFile = "connection-keys"

const keySize = 32 // AES-256

// keyring holds every key that this server has seen, by ID. There are several if two servers each
// created one. Keys are never deleted, because an earlier backup may need them.
type keyring struct {
	path string

	writing sync.Mutex // held while the file is read and replaced
	mu      sync.RWMutex
	keys    map[string][]byte
}

func keyID(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:8])
}

// encoded returns the keys in the format of KeyFile.
func (r *keyring) encoded() []byte {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return encodeKeys(r.keys)
}

func encodeKeys(keys map[string][]byte) (text []byte) {
	for _, id := range slices.Sorted(maps.Keys(keys)) {
		text = append(hex.AppendEncode(text, keys[id]), '\n')
	}
	return text
}

// merge combines the keys in memory, in the file and in text, and reports whether any were new. A
// key is on disk before it is used. Lines that are not keys are ignored.
func (r *keyring) merge(text []byte) (added bool, err error) {
	r.writing.Lock()
	defer r.writing.Unlock()
	file, err := os.ReadFile(r.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("could not read the encryption keys: %w", err)
	}
	keys := map[string][]byte{}
	for line := range strings.FieldsSeq(fmt.Sprintf("%s\n%s\n%s", r.encoded(), file, text)) {
		if key, err := hex.DecodeString(line); err == nil && len(key) == keySize {
			keys[keyID(key)] = key
		}
	}
	if all := encodeKeys(keys); len(all) > 0 && !bytes.Equal(all, file) {
		if err := folder.Write(r.path, all); err != nil {
			return false, err
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	added, r.keys = len(keys) > len(r.keys), keys
	return added, nil
}

// ImportKeys appends a backup's KeyFile to the one in a state folder. A running service loads the
// keys when a connection needs them.
func ImportKeys(stateDir string, text []byte) error {
	f, err := os.OpenFile(filepath.Join(stateDir, KeyFile), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "\n%s", text)
	return errors.Join(err, f.Sync(), f.Close())
}

func (r *keyring) get(id string) []byte {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.keys[id]
}

// current returns the ID of the key to encrypt with, and creates the first key if there is none.
func (r *keyring) current() (string, error) {
	var fresh []byte
	if len(r.encoded()) == 0 {
		key := make([]byte, keySize)
		_, _ = rand.Read(key) // It never fails.
		fresh = hex.AppendEncode(nil, key)
	}
	if _, err := r.merge(fresh); err != nil {
		return "", err
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Min(slices.Collect(maps.Keys(r.keys))), nil
}

// cipherFor returns the cipher for a row, and the data that its ciphertext is bound to: the name
// and every public value. Secrets therefore can't be moved to another connection or address.
func (r *keyring) cipherFor(row state.Connection) (aead cipher.AEAD, bound []byte, err error) {
	block, err := aes.NewCipher(r.get(row.KeyID))
	if err != nil {
		return nil, nil, fmt.Errorf("this server does not have the encryption key %s", row.KeyID)
	}
	if aead, err = cipher.NewGCMWithRandomNonce(block); err != nil {
		return nil, nil, err
	}
	bound, err = cluster.Marshal(state.Connection{Name: row.Name, Public: row.Public})
	return aead, bound, err
}

// seal returns the row to store. Every value that isn't a declared public field is encrypted.
func (r *keyring) seal(k *Kind, v Values) (row state.Connection, err error) {
	row.Name = k.Name
	secrets := Values{}
	for _, name := range slices.Sorted(maps.Keys(v)) {
		value := v[name]
		switch f, declared := k.field(name); {
		case value == "":
		case declared && !f.Secret:
			row.Public = append(row.Public, state.ConnectionValue{Field: name, Value: value})
		default:
			secrets[name] = value
		}
	}
	if len(secrets) == 0 {
		return row, nil
	}
	if row.KeyID, err = r.current(); err != nil {
		return row, err
	}
	aead, bound, err := r.cipherFor(row)
	if err != nil {
		return row, err
	}
	plain, err := cluster.Marshal(secrets)
	row.Sealed = aead.Seal(nil, nil, plain, bound)
	return row, err
}

// open returns a row's values. If it can't decrypt the secrets, it returns the public values and an error.
func (r *keyring) open(row state.Connection) (Values, error) {
	v := Values{}
	for _, public := range row.Public {
		v[public.Field] = public.Value
	}
	if row.KeyID == "" {
		return v, nil
	}
	aead, bound, err := r.cipherFor(row)
	if err != nil {
		return v, err
	}
	plain, err := aead.Open(nil, nil, row.Sealed, bound)
	if err != nil {
		return v, err
	}
	var secrets Values
	err = cluster.Unmarshal(plain, &secrets)
	maps.Copy(v, secrets)
	return v, err
}
