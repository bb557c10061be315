package signin

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/tg123/go-htpasswd"
	"golang.org/x/crypto/bcrypt"
	"golang.org/x/sync/errgroup"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/gateway/passphrase"
)

// maxPassword is bcrypt's own limit, maxHtpasswd that of a whole file, in bytes.
const (
	maxPassword = 72
	maxHtpasswd = 1 << 20
)

// HashPassword makes the hash that the people table keeps.
func HashPassword(password string) (string, error) {
	if password == "" || len(password) > maxPassword {
		return "", cluster.Errorf(cluster.Invalid, "a password must be 1 to %d bytes long", maxPassword)
	}
	h, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
	if err != nil {
		return "", fmt.Errorf("could not hash the password: %w", err)
	}
	return string(h), nil
}

// HashAll hashes many passwords, on so many cores at once; of "" the hash is "". It gives up
// when ctx ends.
func HashAll(ctx context.Context, passwords []string, cores int) ([]string, error) {
	out := make([]string, len(passwords))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(max(1, cores))
	for i, p := range passwords {
		g.Go(func() (err error) {
			if err = ctx.Err(); err == nil && p != "" {
				out[i], err = HashPassword(p)
			}
			return err
		})
	}
	return out, g.Wait()
}

// GeneratePassword makes one of 24 letters and digits, for those who copy it or never
// need it. What people type is made by package passphrase.
func GeneratePassword() string {
	const letters = "abcdefghjkmnpqrstuvwxyzABCDEFGHJKLMNPQRSTUVWXYZ23456789-_"
	raw := make([]byte, 24)
	if _, err := rand.Read(raw); err != nil {
		panic(fmt.Sprintf("the system random number generator failed: %v", err)) // documented never to happen
	}
	for i, b := range raw {
		raw[i] = letters[int(b)%len(letters)]
	}
	return string(raw)
}

// unguessable reports whether a password is as random as those of GeneratePassword:
// long, and of another kind of letter at every other place; or four words of ours. What
// people think of is not, however long.
func unguessable(password string) bool {
	if _, ours := passphrase.Read(password); ours {
		return true
	}
	const long = 20
	kind := func(c byte) int {
		switch {
		case c >= 'a' && c <= 'z':
			return 0
		case c >= 'A' && c <= 'Z':
			return 1
		}
		return 2
	}
	changes, seen := 0, map[byte]bool{}
	for i := range len(password) {
		if seen[password[i]] = true; i > 0 && kind(password[i]) != kind(password[i-1]) {
			changes++
		}
	}
	return len(password) >= long && len(seen) >= long/2 && changes*5 >= len(password)*2
}

// Verify checks a password against a hash of any form that Apache, nginx and openssl write
// into an htpasswd file, but those that keep nothing secret.
func Verify(hash, password string) bool {
	if strings.HasPrefix(hash, "$2") {
		// bcrypt looks at 72 bytes only: a longer password would match a cut one.
		return len(password) <= maxPassword && bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) == nil
	}
	for _, accept := range []htpasswd.PasswdParser{htpasswd.AcceptMd5, htpasswd.AcceptSha, htpasswd.AcceptSsha, htpasswd.AcceptCryptSha} {
		if p, err := accept(hash); err == nil && p != nil {
			return p.MatchesPassword(password)
		}
	}
	return false
}

// verifyEvenly is Verify, and takes as long for a hash of the old system as for our
// own: how long a wrong password takes must not tell whose name exists.
func verifyEvenly(hash, password string) bool {
	good := Verify(hash, password)
	if cost, err := bcrypt.Cost([]byte(hash)); err != nil || cost < bcrypt.DefaultCost {
		Verify(nobodyHash, password)
	}
	return good
}

// ReadHtpasswd reads NAME:HASH lines. A line that cannot be used is an error
// that names its number, never its content.
func ReadHtpasswd(r io.Reader) ([]people.Put, error) {
	raw, err := io.ReadAll(io.LimitReader(r, maxHtpasswd+1))
	if err != nil {
		return nil, fmt.Errorf("could not read the htpasswd file: %w", err)
	}
	if len(raw) > maxHtpasswd {
		return nil, cluster.Errorf(cluster.Invalid, "the htpasswd file is larger than %d bytes", maxHtpasswd)
	}
	text, err := written.Text(raw)
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "cannot read the htpasswd file: %s", cluster.MessageOf(err))
	}
	var out []people.Put
	n := 0
	for line := range strings.Lines(text) {
		n++
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		name, rest, _ := strings.Cut(line, ":")
		hash, _, _ := strings.Cut(rest, ":") // nginx allows a comment behind it
		switch {
		case !known(hash):
			return nil, cluster.Errorf(cluster.Invalid, "line %d of the htpasswd file has an invalid or unsupported password hash: recreate it with htpasswd -B FILE NAME", n)
		case !cluster.User(name).Valid():
			return nil, cluster.Errorf(cluster.Invalid, "line %d of the htpasswd file: a username must be 1 to 64 unaccented letters, digits, '-', '_' or '.', starting with a letter or digit", n)
		}
		out = append(out, people.Put{Name: cluster.User(name), Hash: hash})
	}
	return out, nil
}

// known reports whether a password could ever match: a damaged hash would shut
// its owner out, and nobody would know until they came.
func known(hash string) bool { return hashed.MatchString(hash) }

// hashed are bcrypt, apr1 and its forerunner, SHA-256 and SHA-512 in many rounds, {SHA} and
// {SSHA}: each as long as it is when it is whole.
var hashed = regexp.MustCompile(`^(\$2[abxy]?\$\d\d\$[./\w]{53}|\$(apr1|1)\$[^$]+\$[./\w]{22}|` +
	`\$5\$(rounds=\d{4,6}\$)?[^$]+\$[./\w]{43}|\$6\$(rounds=\d{4,6}\$)?[^$]+\$[./\w]{86}|\{SHA\}[+/\w]{27}=|\{SSHA\}[+/\w]{28,}=*)$`)
