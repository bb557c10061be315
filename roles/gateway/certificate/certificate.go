// Package certificate is the gateway's certificate: two PEM files that somebody
// renews, read again when they change. It promises that a pair which cannot be
// used never replaces one that can, that what is wrong is said in a sentence,
// and that nothing has to be restarted. NewManaged serves one that has no files.
package certificate

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
)

// Config of a File.
type Config struct {
	Cert, Key string                  // PEM files; Cert with the chain behind the certificate
	Host      func() string           // name that the gateway is reached under now, "" = not known. Nil: ""
	TimeZone  func() cluster.TimeZone // of dates in messages. Nil or unset: UTC
	Logger    *slog.Logger
	Now       func() time.Time // nil: time.Now

	DisableHTTP2 bool // offer only HTTP/1.1
}

// File is a certificate that is read from files. Safe for concurrent use.
type File struct {
	cfg Config
	log *slog.Logger

	mu     sync.RWMutex
	served *tls.Certificate
	read   [sha256.Size]byte // of the files that were read last, served or not
	wrong  error             // why what stands in the files is not served
	since  time.Time
}

// lookEvery is how often the files are looked at. Renewals come by rename, by
// symbolic link or over a network disk: reading tells them all.
const lookEvery = 2 * time.Second

// maxPEM bounds one file, in bytes.
const maxPEM = 1 << 20

// Load reads the files. A pair that cannot be served is an error; one that has
// run out or is for another name is not: see Valid.
func Load(cfg Config) (*File, error) {
	f := newFile(cfg)
	f.look()
	if f.served == nil {
		return nil, f.wrong
	}
	return f, nil
}

func newFile(cfg Config) *File {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.Host == nil {
		cfg.Host = func() string { return "" }
	}
	return &File{cfg: cfg, log: cfg.Logger.With("component", "certificate")}
}

// Run looks at the files until ctx ends.
func (f *File) Run(ctx context.Context) error {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			f.look()
		}
	}
}

// look serves what stands in the files, if it is another pair and can be served.
func (f *File) look() {
	cert, key, err := f.readFiles()
	sum := sha256.Sum256(bytes.Join([][]byte{cert, key, []byte(fmt.Sprint(err))}, []byte{0}))
	f.mu.Lock()
	defer f.mu.Unlock()
	if sum == f.read {
		return
	}
	first := f.served == nil
	f.read, f.since = sum, f.cfg.Now()
	var pair tls.Certificate
	if err == nil {
		pair, err = parse(cert, key)
	}
	if f.wrong = f.sentence(err); f.wrong != nil {
		f.log.Warn("cannot load the certificate files; keeping the previous certificate, if any", "err", f.wrong)
		return
	}
	f.served = &pair
	if why := f.valid(); why != nil {
		f.log.Warn("browsers will reject the certificate", "err", why)
	}
	if withoutIssuer(&pair) { // only a warning: a private root may issue certificates directly
		f.log.Warn("the certificate file has no chain; unless clients trust its issuer directly, append the intermediate certificates", "file", f.cfg.Cert, "issuer", pair.Leaf.Issuer.String())
	}
	if !first {
		f.log.Info("serving a new certificate", "names", strings.Join(names(pair.Leaf), " "), "until", pair.Leaf.NotAfter.UTC().Format(time.DateOnly))
	}
}

func (f *File) readFiles() (cert, key []byte, err error) {
	if cert, err = readSmall(f.cfg.Cert); err != nil {
		return nil, nil, err
	}
	key, err = readSmall(f.cfg.Key)
	return cert, key, err
}

func readSmall(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.Size() > maxPEM || !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a PEM file", path)
	}
	raw, err := os.ReadFile(path)
	return written.PEM(raw), err
}

// sentence says what is wrong with the files, and never what stands in them.
func (f *File) sentence(err error) error {
	var path *os.PathError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &path):
		return cluster.Errorf(cluster.Invalid, "cannot read the certificate file %s (%v): check --tls-cert and --tls-key, and that this user has permission to read both files", path.Path, path.Err)
	case errors.Is(err, errLocked):
		return cluster.Errorf(cluster.Invalid, "the key in %s is protected by a passphrase, which is not supported: save a copy without one (openssl pkey -in %s -out NEWFILE), make it readable only by this user, and pass it to --tls-key", f.cfg.Key, f.cfg.Key)
	case strings.Contains(err.Error(), "PEM data in certificate input"):
		return cluster.Errorf(cluster.Invalid, "cannot use the certificate in %s: it needs complete BEGIN CERTIFICATE and END CERTIFICATE lines. If it is a DER or PFX file, convert it to PEM first", f.cfg.Cert)
	case strings.Contains(err.Error(), "PEM data in key input"):
		return cluster.Errorf(cluster.Invalid, "cannot use the certificate in %s, because %s contains no complete private key in PEM format", f.cfg.Cert, f.cfg.Key)
	case strings.Contains(err.Error(), "private key does not match"):
		return cluster.Errorf(cluster.Invalid, "the key in %s does not match the certificate in %s: use the key that belongs to this certificate", f.cfg.Key, f.cfg.Cert)
	}
	return cluster.Errorf(cluster.Invalid, "cannot use the certificate in %s with the key in %s: %v", f.cfg.Cert, f.cfg.Key, err)
}

// TLS is how the gateway speaks: TLS 1.2 or 1.3, HTTP/2 or HTTP/1.1, whatever certificate is
// served at that moment.
func (f *File) TLS() *tls.Config {
	protocols := []string{"h2", "http/1.1"}
	if f.cfg.DisableHTTP2 {
		protocols = []string{"http/1.1"}
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: protocols,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			f.mu.RLock()
			defer f.mu.RUnlock()
			return f.served, nil
		},
	}
}

// Leaf is the certificate that is served.
func (f *File) Leaf() *x509.Certificate {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.served.Leaf
}

// Host is the name that the gateway is reached under: the configured one, else the
// certificate's first that is no pattern; "" if there is none.
func (f *File) Host() string {
	if host := f.cfg.Host(); host != "" {
		return host
	}
	for _, n := range f.Leaf().DNSNames {
		if !strings.Contains(n, "*") {
			return n
		}
	}
	return ""
}

// Covers reports whether the certificate is for a name.
func (f *File) Covers(host string) bool { return host != "" && f.Leaf().VerifyHostname(host) == nil }

// Fits refuses a name for which the certificate is not. Without one every name does.
func (f *File) Fits(host string) error {
	if f != nil && !f.Covers(host) {
		return cluster.Errorf(cluster.Invalid, "The certificate is for %s, not %s, so browsers would reject it. Install a certificate for that domain first, replacing the files set by --tls-cert and --tls-key.", strings.Join(names(f.Leaf()), ", "), host)
	}
	return nil
}

// Valid says why browsers would refuse the certificate now, in a sentence.
func (f *File) Valid() error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.valid()
}

func (f *File) valid() error {
	leaf, now, host := f.served.Leaf, f.cfg.Now(), f.cfg.Host()
	switch {
	case now.After(leaf.NotAfter):
		return cluster.Errorf(cluster.Unavailable, "the certificate expired on %s, so browsers will reject it. Renew the certificate, and the new files will be loaded automatically", f.Day(leaf.NotAfter))
	case now.Before(leaf.NotBefore):
		return cluster.Errorf(cluster.Unavailable, "the certificate is not valid until %s: check this machine's clock", f.Day(leaf.NotBefore))
	case host != "" && leaf.VerifyHostname(host) != nil:
		return cluster.Errorf(cluster.Unavailable, "the certificate is for %s, not %s, so browsers will reject it. Point --tls-cert and --tls-key at a matching certificate and key, or correct --domain", strings.Join(names(leaf), ", "), host)
	}
	return nil
}

// Fresh says why the certificate needs somebody soon: it ends within a margin,
// or what stands in the files is not what is served.
func (f *File) Fresh(margin time.Duration) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	left := f.served.Leaf.NotAfter.Sub(f.cfg.Now())
	switch {
	case alone(f.served):
		return cluster.Errorf(cluster.Unavailable, "%s is missing the intermediate certificates, so API clients and some browsers will reject it. Use the file with the full chain (certbot calls it fullchain.pem)", f.cfg.Cert)
	case f.wrong != nil && f.cfg.Now().Sub(f.since) >= settle:
		return cluster.Errorf(cluster.Unavailable, "%s. The previous certificate is still in use and expires on %s", cluster.MessageOf(f.wrong), f.Day(f.served.Leaf.NotAfter))
	case left < margin:
		return cluster.Errorf(cluster.Unavailable, "the certificate expires on %s (in %s)", f.Day(f.served.Leaf.NotAfter), english.Plural(max(0, int(left/(24*time.Hour))), "day", ""))
	}
	return nil
}

// settle is how long the two files of a renewal may not fit together: they are
// replaced one after the other.
const settle = time.Minute

// Day formats a certificate's date for a message, with its zone.
func (f *File) Day(t time.Time) string {
	var zone cluster.TimeZone
	if f.cfg.TimeZone != nil {
		zone = f.cfg.TimeZone()
	}
	return zone.Or(time.UTC).Stamp(t, time.DateOnly)
}

// names are those a certificate is for.
func names(leaf *x509.Certificate) []string {
	out := append([]string(nil), leaf.DNSNames...)
	for _, ip := range leaf.IPAddresses {
		out = append(out, ip.String())
	}
	if len(out) == 0 {
		return []string{"no host name"}
	}
	return out
}

// Listen makes a listener of the gateway speak TLS.
func (f *File) Listen(ln net.Listener) net.Listener { return tls.NewListener(ln, f.TLS()) }
