package backup_test

import (
	"cmp"
	"log/slog"
	"math/rand/v2"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

const accountID = "0123456789abcdef0123456789abcdef"

func TestBucketTargetReadsWhatCloudflareShows(t *testing.T) {
	const usual, eu = "https://" + accountID + ".r2.cloudflarestorage.com", "https://" + accountID + ".eu.r2.cloudflarestorage.com"
	in := func(jurisdiction string) string { return strings.Replace(eu, ".eu.", "."+jurisdiction+".", 1) }
	for _, c := range []struct{ address, bucket, want string }{
		{usual, "films", usual + "/films/"},
		{usual + "/", "films/", usual + "/films/"},
		{eu + "/films", "", eu + "/films/"},
		{"s3:" + eu + "/films/", "films", eu + "/films/"},
		{"s3://" + eu[8:] + "/films/2027", "films", eu + "/films/2027/"},
		{eu[8:], "s3://films", eu + "/films/"},
		{eu + "/films", "films/2027", eu + "/films/2027/"},
		{strings.ToUpper(accountID), "films", usual + "/films/"},
		{usual + ".eu/films", "", eu + "/films/"},
		{"https://films." + eu[8:], "", eu + "/films/"},
		{"https://catalog.cloudflarestorage.com/" + accountID + "/films", "", usual + "/films/"},
		{"https://dash.cloudflare.com/" + accountID + "/r2/eu/buckets/films/settings", "", eu + "/films/"},
		{"https://dash.cloudflare.com/" + accountID + "/r2/default/buckets/films?prefix=a", "", usual + "/films/"},
		{"https://dash.cloudflare.com/" + accountID + "/r2/overview", "films", usual + "/films/"},
		{in("us") + "/films", "", in("us") + "/films/"},
		{usual + ".us/films", "", in("us") + "/films/"},
		{"https://films." + in("atlantis")[8:], "", in("atlantis") + "/films/"},
		{"https://dash.cloudflare.com/" + accountID + "/r2/atlantis/buckets/films", "", in("atlantis") + "/films/"},
		{"https://dash.cloudflare.com/" + accountID + "/r2/example.org/buckets/films", "", usual + "/films/"},
		{usual + ".example.org", "films", usual + "/films/"},
		{"s3.example.org:9000", "films", "https://s3.example.org:9000/films/"},

		{usual, "", "Enter the bucket's name"},
		{usual + "/films", "other", "Correct one of them"},
		{usual, "My Films", "lower-case"},
		{usual, "films/../x", "A folder in the bucket"},
		{usual, "films/a,b", "A folder in the bucket"},
		{usual, "comfy-multi-cache", "previous installation"},
		{"https://pub-" + accountID + ".r2.dev", "films", "public address"},
		{"https://ACCOUNT.r2.cloudflarestorage.com", "films", "account ID"},
		{"http://s3.example.org", "films", "must start with https"},
		{"https://id:secret@s3.example.org", "films", "isn't a bucket's address"},
		{accountID + accountID, "films", "isn't a bucket's address"},
		{"", "films", "isn't a bucket's address"},
	} {
		target, err := backup.BucketTarget(c.address, c.bucket, backup.LegacyBuckets())
		if err == nil && target.String() != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("BucketTarget(%q, %q) = %s, %v; want %s", c.address, c.bucket, target, err, c.want)
		}
	}
}

func TestAcceptedAddressesAreStable(t *testing.T) {
	pieces := []string{"https://", "s3:", accountID, ".eu", ".atlantis", "/r2/us", ".r2.cloudflarestorage.com", "dash.cloudflare.com", "/", "/films", "/buckets/", "a.org", "?", "#", "%2f", " ", ":1", ","}
	random, accepted := rand.New(rand.NewPCG(1, 2)), 0
	for range 20_000 {
		var address strings.Builder
		for range 1 + random.IntN(6) {
			address.WriteString(pieces[random.IntN(len(pieces))])
		}
		first, err := backup.BucketTarget(address.String(), []string{"", "films"}[random.IntN(2)], nil)
		if err != nil {
			continue
		}
		accepted++
		endpoint, bucket := first.Address()
		again, err := backup.BucketTarget(endpoint, bucket, nil)
		if err != nil || again.Spec != first.Spec || strings.Contains(first.Spec, ",") {
			t.Fatalf("%q is %s, which is read back as %s, %v", address.String(), first.Spec, again.Spec, err)
		}
	}
	if accepted < 100 {
		t.Errorf("only %d addresses were accepted", accepted)
	}
}

func TestProbeNamesTheCause(t *testing.T) {
	closed := httptest.NewServer(nil)
	closed.Close()
	for name, c := range map[string]struct {
		account                     *s3test.Account
		eu                          bool
		address, bucket, id, secret string
		want                        string
	}{
		"right":               {account: &s3test.Account{}},
		"without .eu":         {account: &s3test.Account{EU: true}},
		"without .eu, scoped": {account: &s3test.Account{EU: true, Scoped: true}},
		"with a needless .eu": {account: &s3test.Account{}, eu: true},
		"wrong key ID":        {account: &s3test.Account{}, id: accountID, want: "access key ID wasn't recognised"},
		"swapped keys":        {account: &s3test.Account{}, id: accountID + accountID, want: "swapped"},
		"wrong secret":        {account: &s3test.Account{}, secret: "wrong", want: "secret access key is wrong"},
		"read-only":           {account: &s3test.Account{ReadOnly: true}, want: "read-only"},
		"read-only in the EU": {account: &s3test.Account{ReadOnly: true, EU: true}, want: "read-only"},
		"missing bucket":      {account: &s3test.Account{}, bucket: "flims", want: "no bucket named flims"},
		"another bucket":      {account: &s3test.Account{Scoped: true}, bucket: "flims", want: "no access to a bucket named flims"},
		"clock":               {account: &s3test.Account{Skew: time.Hour}, want: "clock is wrong"},
		"unreachable":         {account: &s3test.Account{}, address: closed.URL, want: "Can't reach 127.0.0.1"},
	} {
		t.Run(name, func(t *testing.T) {
			a := c.account.Start(t)
			target, err := backup.BucketTarget(cmp.Or(c.address, a.Address(c.eu)), cmp.Or(c.bucket, a.Bucket), nil)
			if err != nil {
				t.Fatal(err)
			}
			found, used, err := backup.Probe(t.Context(), target.With(backup.Keys{ID: cmp.Or(c.id, a.KeyID), Secret: cmp.Or(c.secret, a.Secret)}), "ours")
			endpoint, _ := found.Address()
			switch {
			case c.want == "" && (err != nil || used || endpoint != a.Address(a.EU) || found.Spec != "s3:"+endpoint+"/films"):
				t.Errorf("got %s, %t, %v", found.Spec, used, err)
			case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
				t.Errorf("got %v, want %q", err, c.want)
			}
			if left := a.Keys(""); len(left) > 0 {
				t.Errorf("the probe left %v", left)
			}
		})
	}
}

func TestProbeFindsABucketInTheUS(t *testing.T) {
	a := (&s3test.Account{US: true}).Start(t)
	us := strings.Replace(a.Address(true), ".eu.", ".us.", 1)
	for _, address := range []string{us, a.Address(false), a.Address(true)} {
		target, err := backup.BucketTarget(address, a.Bucket, nil)
		if err != nil {
			t.Fatal(err)
		}
		found, _, err := backup.Probe(t.Context(), target.With(backup.Keys{ID: a.KeyID, Secret: a.Secret}), "ours")
		if err != nil || found.Spec != "s3:"+us+"/films" || found.Jurisdiction() != "us" {
			t.Errorf("%s: got %s, %v", address, found.Spec, err)
		}
	}
}

func TestProbeRefusesAnotherWorkshopsBackups(t *testing.T) {
	target, err := backup.FolderTarget(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	v, err := backup.New(backup.Config{Target: target, Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		_, err = v.Prepare(t.Context(), "theirs", "lock")
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := backup.Probe(t.Context(), target, "ours"); err == nil || !strings.Contains(err.Error(), "another workshop's backups") {
		t.Errorf("got %v", err)
	}
	if _, used, err := backup.Probe(t.Context(), target, "theirs"); err != nil || !used {
		t.Errorf("its own workshop got %t, %v", used, err)
	}
}
