package agent_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/autocert"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/acmetest"
	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/backup"
)

const acmeDomain = "comfy.example.test"

// acmeSite is an authority and the address at which it validates acmeDomain.
type acmeSite struct {
	*acmetest.Authority
	t       *testing.T
	address string
}

func newACMESite(t *testing.T, lifetime time.Duration) *acmeSite {
	s := &acmeSite{t: t}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	s.check(err)
	s.Authority, s.address = acmetest.New(t, ln.Addr().(*net.TCPAddr).Port, lifetime), ln.Addr().String()
	s.check(ln.Close())
	s.Point(acmeDomain, "127.0.0.1")
	return s
}

func (s *acmeSite) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *acmeSite) config() config.Config {
	cfg := dev(s.t, s.t.TempDir())
	cfg.Domain, cfg.GatewayListen = acmeDomain, s.address
	cfg.ACMEAcceptTerms, cfg.ACMEDirectory, cfg.ACMEClient = true, s.Directory, s.Client
	return cfg
}

// served waits until a gateway serves a trusted certificate.
func (s *acmeSite) served(r *running) (leaf *x509.Certificate) {
	s.t.Helper()
	until(s.t, "a trusted certificate", func() bool {
		conn, err := tls.Dial("tcp", r.agent.Door().String(), &tls.Config{ServerName: acmeDomain, RootCAs: s.Roots})
		if err == nil {
			leaf = conn.ConnectionState().PeerCertificates[0]
			s.check(conn.Close())
		}
		return err == nil
	})
	return leaf
}

func TestFailedCertificateOrdersAreExplainedAndRetried(t *testing.T) {
	race.SkipSlow(t)
	resolver := net.DefaultResolver // doctor looks up the domain
	t.Cleanup(func() { net.DefaultResolver = resolver })
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("offline") }}

	s := newACMESite(t, 0)
	s.BackdateNext(70 * 24 * time.Hour)
	cfg := s.config()
	var previous *x509.Certificate
	for _, kind := range []*condition.Kind{condition.CertificateNotIssued, condition.CertificateNotRenewed} {
		s.Point(acmeDomain, "")
		r := startAtLevel(t, cfg)
		const explanation = "A and AAAA records"
		shown := func() bool {
			var v status.View
			r.get(r.site+"/api/status", "token", &v)
			return slices.ContainsFunc(v.Attention, func(p status.Problem) bool { return kind.Is(p) && strings.Contains(p.What, explanation) })
		}
		until(t, kind.Code, shown)
		var checkup status.Checkup
		r.get(r.site+"/api/doctor", "token", &checkup)
		found := slices.DeleteFunc(checkup.Findings, func(f status.Finding) bool { return f.Check != "certificate" })
		if len(found) != 1 || found[0].Code != kind.Code || !strings.Contains(found[0].What, explanation) {
			t.Fatalf("doctor found %+v, want %s", found, kind.Code)
		}
		s.Point(acmeDomain, "127.0.0.1")
		if code, body, _ := r.ask(http.MethodPost, r.site+"/api/certificate/retry", "token", "{}"); code != http.StatusOK {
			t.Fatalf("retrying: %d %s", code, body)
		}
		until(t, "a new certificate", func() bool { return !s.served(r).Equal(previous) && !shown() })
		previous = s.served(r)
		r.stop()
		s.endRenewalHold(cfg.StateDir)
	}
}

// endRenewalHold skips the month after an order in which a server places no other.
func (s *acmeSite) endRenewalHold(stateDir string) {
	path := filepath.Join(stateDir, "acme.json")
	raw, err := os.ReadFile(path)
	var record map[string]any
	s.check(errors.Join(err, json.Unmarshal(raw, &record)))
	delete(record["schedule"].(map[string]any), "hold_until")
	raw, err = json.Marshal(record)
	s.check(errors.Join(err, os.WriteFile(path, raw, 0o600)))
}

func TestCertificateReachesAStandbyButNoGPUMachine(t *testing.T) {
	s, network := newACMESite(t, 0), filepath.Join(t.TempDir(), "net")
	machine := func(name string, roles ...cluster.Role) config.Config {
		cfg := s.config()
		cfg.Dev, cfg.Hostname, cfg.Roles = false, name, roles
		cfg.Network, cfg.LoopbackDir, cfg.Vote, cfg.Profile = config.NetLoopback, network, consensus.VoteAuto, consensus.WAN
		return cfg
	}
	first, second, gpu := machine("a", cluster.Gateway, cluster.Queue), machine("b", cluster.Gateway, cluster.Queue), machine("g", cluster.GPU)
	first.Form, second.GatewayListen, gpu.ComfyUIURLs = true, "127.0.0.1:0", []string{config.SketchURL}
	primary := startAtLevel(t, first)
	start(t, gpu).ready()
	issued := s.served(primary)
	awaitSharedCertificate(primary)
	if !s.served(startAtLevel(t, second)).Equal(issued) || s.Orders() != 1 {
		t.Fatalf("the standby didn't use the shared certificate (%d orders)", s.Orders())
	}

	raw, err := os.ReadFile(filepath.Join(first.StateDir, "acme.json"))
	var record struct{ PEM string }
	s.check(errors.Join(err, json.Unmarshal(raw, &record)))
	key := []byte(strings.Split(record.PEM, "\n")[1])
	for _, dir := range []string{gpu.StateDir, filepath.Join(first.StateDir, "raft")} {
		s.check(filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if content, err := os.ReadFile(path); err == nil && bytes.Contains(content, key) {
				t.Errorf("%s has the private key", path)
			}
			return err
		}))
	}
}

func awaitSharedCertificate(r *running) {
	n, _ := r.agent.Storage()
	until(r.t, "the saved secret", func() bool { _, ok := n.Core.Machine.Connection(autocert.SecretName); return ok })
}

func TestCertificateIsRestoredFromABackup(t *testing.T) {
	s := newACMESite(t, 0)
	target, err := backup.ParseTarget("dir:"+t.TempDir(), nil)
	s.check(err)
	cfg := s.config()
	cfg.BackupTo, cfg.BackupEvery = []backup.Target{target}, patience
	r := startAtLevel(t, cfg)
	issued := s.served(r)
	awaitSharedCertificate(r)
	_, place := r.agent.Storage()
	prepared, err := backups.Prepare(t.Context(), place, backups.Asked{})
	s.check(err)
	_, keyText, _ := strings.Cut(prepared.(backups.BackupInit).Kit, "AGE-SECRET-KEY-")
	key, err := backup.ParseKey("AGE-SECRET-KEY-" + strings.Trim(strings.Fields(keyText)[0], `"'`))
	s.check(err)
	_, err = backups.Make(t.Context(), place, backups.Asked{})
	s.check(err)
	r.stop()

	cfg.StateDir = t.TempDir()
	_, err = backups.PrepareRestore(t.Context(), &cfg, key, "")
	s.check(err)
	if !s.served(startAtLevel(t, cfg)).Equal(issued) || s.Orders() != 1 {
		t.Fatalf("the restored server didn't use the saved certificate (%d orders)", s.Orders())
	}
}
