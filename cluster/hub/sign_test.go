package hub_test

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
)

const plantedToken = "hf_planted"

// gatedHub returns a mock, the link of its gated file, and a client that has the token.
func gatedHub(t *testing.T) (*hubtest.Server, hub.Link, *hub.Client) {
	s := hubtest.New(t)
	s.Token = plantedToken
	link := hub.Link{URL: s.AddGated("org/repo", "a.safetensors", []byte("weights")), Near: true, Tokens: true}
	return s, link, hub.New(map[string]string{s.URL: plantedToken})
}

func TestSignPassesOnOnlyAddressesWithoutTheToken(t *testing.T) {
	const storage = "https://storage.invalid/a?Signature=1" // Sign never requests it
	for name, c := range map[string]struct {
		location, want string
		err            error
	}{
		"storage":                 {location: storage, want: storage},
		"a renamed repository":    {location: "/org/new/resolve/main/a.safetensors", want: storage},
		"a cache that needs it":   {location: "/api/resolve-cache/a", err: hub.ErrNeedsRelay},
		"the token in the query":  {location: storage + "&token=" + plantedToken, err: hub.ErrNeedsRelay},
		"the token twice escaped": {location: storage + "&next=hf%255Fplanted", err: hub.ErrNeedsRelay},
		"the sign-in page":        {location: "/login", err: catalogue.Gated},
		"a loop":                  {location: "a.safetensors", err: catalogue.NoFile},
	} {
		at := serve(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == "/login":
				w.Header().Set("Content-Type", "text/html")
			case r.Header.Get("Authorization") != "Bearer "+plantedToken:
				w.WriteHeader(http.StatusUnauthorized)
			case strings.HasPrefix(r.URL.Path, "/org/old/"):
				http.Redirect(w, r, c.location, http.StatusTemporaryRedirect)
			case strings.HasPrefix(r.URL.Path, "/org/new/"):
				http.Redirect(w, r, storage, http.StatusFound)
			}
		})
		link := hub.Link{URL: at + "/org/old/resolve/main/a.safetensors", Near: true, Tokens: true}
		if got, err := hub.New(map[string]string{at: plantedToken}).Sign(t.Context(), link); got != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s: got %q, %v; want %q, %v", name, got, err, c.want, c.err)
		}
	}
}

func TestSignRefusesLinksThatMayNotUseTheToken(t *testing.T) {
	s, link, server := gatedHub(t)
	own := catalogue.Model{ID: catalogue.ID{Owner: "user001"}, Link: link.URL, AskedBy: "user001", Wanted: 1}
	for name, l := range map[string]hub.Link{
		"a participant's model":     hub.LinkOf(own),
		"an unapproved request":     hub.LinkOf(catalogue.Model{Link: link.URL, AskedBy: "user001"}),
		"the account's details":     {URL: s.URL + "/api/whoami-v2", Near: true, Tokens: true},
		"a path out of the repo":    {URL: s.URL + "/org/repo/resolve/main/../../../../api/whoami-v2", Near: true, Tokens: true},
		"a revision out of it":      {URL: s.URL + "/org/repo/resolve/..%2F..%2F../api/whoami-v2", Near: true, Tokens: true},
		"a host that isn't the hub": {URL: hubtest.New(t).URL + "/org/repo/resolve/main/a.safetensors", Near: true, Tokens: true},
	} {
		if _, err := server.Sign(t.Context(), l); !errors.Is(err, hub.ErrNoToken) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestSignedRouteRenewsAnExpiredAddress(t *testing.T) {
	s, link, server := gatedHub(t)
	s.SignsRanges = true
	var down error
	route := hub.NewSignedRoute(func(ctx context.Context) (string, error) {
		if down != nil {
			return "", down
		}
		return server.Sign(ctx, link)
	})
	machine := hub.New(nil)
	read := func(want error, signatures int64) {
		t.Helper()
		got, err := readRange(t, machine, link.Via(route), 7)
		if !errors.Is(err, want) || err == nil && got != "weights" || s.Downloads.Load() != signatures {
			t.Fatalf("got %q, %v after %d signatures; want %v after %d", got, err, s.Downloads.Load(), want, signatures)
		}
	}
	down = hub.ErrNoToken
	read(catalogue.Gated, 0)
	down = nil
	read(nil, 1)
	read(nil, 1)
	s.Expire()
	down = catalogue.NoAnswer // the servers are electing a leader
	read(catalogue.NoAnswer, 1)
	down = nil
	read(nil, 2)
}

func TestAddressesThatTheStorageKeepsRefusingAreRelayed(t *testing.T) {
	s, link, _ := gatedHub(t)
	signed := 0
	route := hub.NewSignedRoute(func(context.Context) (string, error) {
		signed++
		return s.URL + "/storage?X-Amz-Signature=99", nil
	})
	for range 3 {
		if _, err := readRange(t, hub.New(nil), link.Via(route), 7); !errors.Is(err, hub.ErrNeedsRelay) || signed != 2 {
			t.Fatalf("got %v after %d signatures", err, signed)
		}
	}
}

func TestMachineWithItsOwnTokenNeedsNoSignature(t *testing.T) {
	_, link, machine := gatedHub(t)
	route := hub.NewSignedRoute(func(context.Context) (string, error) { return "", errors.New("the server was asked") })
	if got, err := readRange(t, machine, link.Via(route), 7); got != "weights" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestRevokedTokenDoesNotBlockPublicFiles(t *testing.T) {
	s, link, _ := gatedHub(t)
	s.Repositories["org/open"] = hubtest.Repository{Revisions: s.Repositories["org/repo"].Revisions}
	c := hub.New(map[string]string{s.URL: "hf_revoked"})
	if _, err := c.Look(t.Context(), link); !errors.Is(err, catalogue.Gated) {
		t.Errorf("a gated file: %v", err)
	}
	link.URL = strings.Replace(link.URL, "org/repo", "org/open", 1)
	if f, err := c.Look(t.Context(), link); err != nil || f.Size != 7 {
		t.Errorf("a public file: %+v, %v", f, err)
	}
}

func TestMirrorTakesThePlaceOfItsServiceOnly(t *testing.T) {
	accounts := hub.Accounts{HuggingFace: hub.Account{Mirror: "http://127.0.0.1:9"}}
	const file = "/org/repo/resolve/main/a%20b.safetensors"
	for host, want := range map[string]hub.Link{
		"huggingface.co": {URL: "http://127.0.0.1:9" + file, Near: true}, "civitai.com": {URL: "https://civitai.com" + file}, "example.net": {URL: "https://example.net" + file},
	} {
		if got := accounts.Mirrored(hub.Link{URL: (&url.URL{Scheme: "https", Host: host}).String() + file}); got != want {
			t.Errorf("%s: got %+v, want %+v", host, got, want)
		}
	}
}

func TestChecksumResumesAfterAnInterruption(t *testing.T) {
	at := serve(t, func(w http.ResponseWriter, r *http.Request) {
		rest, part := "3-6/7", "ghts"
		if r.Header.Get("Range") == "bytes=0-6" {
			rest, part = "0-6/7", "wei"
		}
		w.Header().Set("Content-Range", "bytes "+rest)
		w.WriteHeader(http.StatusPartialContent)
		_, _ = w.Write([]byte(part))
	})
	if got, err := hub.New(nil).Checksum(t.Context(), hub.Link{URL: at, Near: true}, 7); string(got) != weightstest.Sum([]byte("weights")) {
		t.Errorf("got %q, %v", got, err)
	}
}
