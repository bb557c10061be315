package certificate_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// authority issues as a public one does: from its root, over one between, for the door.
func authority(t *testing.T) (root, between, leaf, key []byte) {
	t.Helper()
	policy, err := x509.OIDFromInts([]uint64{2, 23, 140, 1, 2, 1})
	if err != nil {
		t.Fatal(err)
	}
	var above *x509.Certificate
	var signer *ecdsa.PrivateKey
	var made [][]byte
	for i, name := range []string{"root", "between", "door.test"} {
		own, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		form := &x509.Certificate{SerialNumber: big.NewInt(int64(i + 1)), Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 0, 60), IsCA: i < 2, BasicConstraintsValid: true}
		if i == 2 {
			form.DNSNames, form.Policies = []string{name}, []x509.OID{policy}
		}
		if above == nil {
			above, signer = form, own
		}
		der, err := x509.CreateCertificate(rand.Reader, form, above, &own.PublicKey, signer)
		if err != nil {
			t.Fatal(err)
		}
		if above, err = x509.ParseCertificate(der); err != nil {
			t.Fatal(err)
		}
		signer = own
		made = append(made, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	raw, err := x509.MarshalPKCS8PrivateKey(signer)
	if err != nil {
		t.Fatal(err)
	}
	return made[0], made[1], made[2], pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw})
}

// TestChainsAsPeoplePutThemTogether: a certificate file whose parts stand in any order, as an
// editor on Windows saved it, is served as browsers want it: «the key is not the one of the
// certificate» was said of good files.
func TestChainsAsPeoplePutThemTogether(t *testing.T) {
	root, between, leaf, key := authority(t)
	for what, file := range map[string][][]byte{
		"in order":                   {leaf, between},
		"the wrong way round":        {between, leaf},
		"joined without a newline":   {bytes.TrimSpace(leaf), between},
		"with the root, first":       {root, between, leaf},
		"with another's":             {issue(t, 9, time.Now(), time.Now().AddDate(1, 0, 0), "other.test").cert, leaf, between},
		"with the key in one file":   {key, between, leaf},
		"a byte order mark, Notepad": {[]byte("\ufeff"), bytes.ReplaceAll(leaf, []byte("\n"), []byte("\r\n")), between},
	} {
		at := newFiles(t)
		at.put(issued{bytes.Join(file, nil), key})
		f, _, err := at.load("door.test")
		if err != nil {
			t.Errorf("%s: %v", what, err)
			continue
		}
		c, err := f.TLS().GetCertificate(nil)
		if err != nil {
			t.Fatal(err)
		}
		var got []byte
		for _, der := range c.Certificate[:2] {
			got = append(got, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
		}
		if want := slices.Concat(leaf, between); !bytes.Equal(got, want) || f.Valid() != nil || f.Fresh(0) != nil {
			t.Errorf("%s: served in another order, %v, %v", what, f.Valid(), f.Fresh(0))
		}
	}
}

// TestCertificateWithoutItsIssuer: cert.pem in the place of fullchain.pem works in the browser
// of whoever set it up and in no program.
func TestCertificateWithoutItsIssuer(t *testing.T) {
	_, _, leaf, key := authority(t)
	at := newFiles(t)
	at.put(issued{leaf, key})
	f, _, err := at.load("door.test")
	if err != nil {
		t.Fatal(err)
	}
	if said := f.Fresh(0); said == nil || !strings.Contains(said.Error(), "fullchain.pem") {
		t.Errorf("%v", said)
	}
	at.put(issue(t, 1, time.Now(), time.Now().AddDate(1, 0, 0), "door.test")) // one's own is whole
	if f, _, err = at.load("door.test"); err != nil || f.Fresh(0) != nil {
		t.Errorf("%v, %v", err, f.Fresh(0))
	}
}

func TestPrivateCertificateWithoutAChainIsLogged(t *testing.T) {
	own, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(own)
	if err != nil {
		t.Fatal(err)
	}
	form := &x509.Certificate{Subject: pkix.Name{CommonName: "door.test"}, DNSNames: []string{"door.test"}, NotAfter: time.Now().AddDate(1, 0, 0)}
	for issuer, want := range map[string]bool{"School CA": true, "door.test": false} {
		der, err := x509.CreateCertificate(rand.Reader, form, &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}, &own.PublicKey, own)
		if err != nil {
			t.Fatal(err)
		}
		at := newFiles(t)
		at.put(issued{pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})})
		if _, log, err := at.load("door.test"); err != nil || strings.Contains(log.String(), "has no chain") != want {
			t.Errorf("issued by %s: logged %q, %v", issuer, log, err)
		}
	}
}

// TestKeyWithAPassphrase: the refusal names the command, and that command works.
func TestKeyWithAPassphrase(t *testing.T) {
	_, between, leaf, key := authority(t)
	at := newFiles(t)
	at.put(issued{slices.Concat(leaf, between), key})
	locked := at
	locked.key = filepath.Join(t.TempDir(), "locked.pem")
	if out, err := exec.Command("openssl", "pkey", "-in", at.key, "-aes256", "-passout", "pass:secret", "-out", locked.key).CombinedOutput(); err != nil {
		t.Skipf("openssl: %v %s", err, out)
	}
	_, _, err := locked.load("door.test")
	if err == nil || !strings.Contains(err.Error(), "is protected by a passphrase") {
		t.Fatalf("%v", err)
	}
	_, rest, _ := strings.Cut(err.Error(), "(openssl ")
	cure, _, _ := strings.Cut(rest, " -out NEWFILE)")
	if out, err := exec.Command("openssl", append(strings.Fields(cure), "-passin", "pass:secret", "-out", at.key)...).CombinedOutput(); err != nil {
		t.Fatalf("the cure: %v %s", err, out)
	}
	if _, _, err := at.load("door.test"); err != nil {
		t.Errorf("after the cure: %v", err)
	}
}
