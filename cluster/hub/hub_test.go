package hub_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
)

func serve(t *testing.T, h http.HandlerFunc) string {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

func TestGatedModelOfAHub(t *testing.T) {
	sum, commit := strings.Repeat("a", 64), strings.Repeat("c", 40)
	at := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/api/models/org/repo":
			fmt.Fprint(w, `{"gated":"auto","cardData":{"license":"other","license_name":"x-non-commercial","extra_gated_eu_disallowed":true}}`)
		case r.URL.Path == "/storage":
			w.Header().Set("ETag", `"`+strings.Repeat("b", 64)+`"`)
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader("0123456789"))
		case r.Header.Get("Authorization") != "Bearer secret":
			w.WriteHeader(http.StatusUnauthorized)
		default:
			w.Header().Set("X-Linked-Etag", `"`+sum+`"`)
			w.Header().Set("X-Repo-Commit", commit)
			http.Redirect(w, r, "/storage", http.StatusFound)
		}
	})
	link, licence := hub.Link{URL: at + "/org/repo/resolve/main/a.safetensors", Near: true}, catalogue.Licence{Name: "x-non-commercial", Link: at + "/org/repo", Gated: true, NotInEU: true}
	c := hub.New(map[string]string{at: "secret"})
	if f, err := c.Look(t.Context(), link); !errors.Is(err, catalogue.Gated) || f.Licence != licence {
		t.Errorf("a link that may use no token: %+v, %v", f, err)
	}
	link.Tokens = true
	if _, err := hub.New(map[string]string{"https://huggingface.co": "secret"}).Look(t.Context(), link); !errors.Is(err, catalogue.Gated) {
		t.Errorf("another host's token was sent: %v", err)
	}
	if f, err := c.Look(t.Context(), link); err != nil || f.Size != 10 || string(f.SHA256) != sum || !strings.Contains(f.Pinned, commit) {
		t.Errorf("with the token: %+v, %v", f, err)
	}
	body, _, err := c.Range(t.Context(), link, 10, 3, 6)
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	if got, _ := io.ReadAll(body); string(got) != "345" {
		t.Errorf("the range is %q", got)
	}
}

func TestBadSourcesAreToldInASentence(t *testing.T) {
	inside := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("a private address was reached") })
	at := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if code, err := strconv.Atoi(r.FormValue("code")); err == nil {
			w.WriteHeader(code)
		} else if to := r.FormValue("to"); to != "" {
			http.Redirect(w, r, to, http.StatusFound)
		} else {
			fmt.Fprint(w, r.FormValue("body"))
		}
	})
	const private = "the link points to a private or local address, which is not allowed"
	for query, want := range map[string]string{
		"code=403":     "the download source requires you to sign in or accept a licence",
		"code=404":     "the file was not found at the download source",
		"code=416":     "the file at the download source is not the expected size",
		"code=429":     "the download source is temporarily limiting downloads",
		"code=503":     "the download source is not responding",
		"body=":        "the file is empty",
		"body=short":   "the file at the download source is not the expected size",
		"body=<html>":  "the file is a web page or an error message, not the model",
		"to=" + inside: private, "to=" + strings.Replace(inside, "127.0.0.1", "localhost", 1): private,
	} {
		if _, _, err := hub.New(nil).Range(t.Context(), hub.Link{URL: at + "/?" + query, Near: true}, 10, 0, 10); fmt.Sprint(err) != want {
			t.Errorf("%s: %v", query, err)
		}
	}
	if _, err := hub.New(nil).Look(t.Context(), hub.LinkOf(catalogue.Model{Link: inside, AskedBy: "ann"})); fmt.Sprint(err) != private {
		t.Errorf("a participant's link: %v", err)
	}
}

func TestLinksAreStoredWithoutSecrets(t *testing.T) {
	for link, want := range map[string]string{
		" https://huggingface.co/a/b/blob/main/c.safetensors?download=true": "https://huggingface.co/a/b/resolve/main/c.safetensors",
		"https://civitai.com/api/download/models/1?type=Model&token=secret": "https://civitai.com/api/download/models/1?type=Model",
		"https://me:secret@example.net/a":                                   "", "https://example.net/a?X-Amz-Signature=secret": "", "file:///etc/passwd": "",
	} {
		if got, err := hub.Clean(link); got != want || (err == nil) != (want != "") || strings.Contains(fmt.Sprint(err), "secret") {
			t.Errorf("%s becomes %q, %v", link, got, err)
		}
	}
}

func TestDigestsThatMustBeAskedFor(t *testing.T) {
	sum := strings.Repeat("a", 64)
	file := func(kb float64, digit string) string {
		return fmt.Sprintf(`{"sizeKB":%g,"hashes":{"SHA256":%q}}`, kb, strings.Repeat(digit, 64))
	}
	at := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/api/v1/model-versions/1":
			fmt.Fprintf(w, `{"files":[%s,%s]}`, file(1, "B"), file(0.5, "A"))
		case r.URL.Path == "/api/v1/model-versions/2":
			fmt.Fprintf(w, `{"files":[%s,%s]}`, file(0.5, "B"), file(0.5, "A"))
		case r.Method == http.MethodHead:
			w.Header().Set("ETag", `"`+sum+`"`)
			w.Header().Set("X-Repo-Commit", sum[:40])
		default:
			_, _ = w.Write(make([]byte, 512))
		}
	})
	for path, want := range map[string]string{"/org/repo/resolve/main/a": sum, "/api/download/models/1?fp=fp16": sum, "/api/download/models/2": "", "/a": ""} {
		if f, err := hub.New(nil).Look(t.Context(), hub.Link{URL: at + path, Near: true}); err != nil || string(f.SHA256) != want {
			t.Errorf("%s: %+v, %v", path, f, err)
		}
	}
}
