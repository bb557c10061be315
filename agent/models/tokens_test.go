package models

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/hub/hubtest"
)

func TestTokenTestNamesWhatIsWrong(t *testing.T) {
	const token, key = "hf_planted", "0123456789abcdef0123456789abcdef"
	answering := func(status int) func(*hubtest.Server) {
		return func(s *hubtest.Server) {
			other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
			t.Cleanup(other.Close)
			s.URL = other.URL
		}
	}
	for name, c := range map[string]struct {
		service hub.Service
		token   string
		prepare func(*hubtest.Server)
		ok      bool
		want    string
	}{
		"accepted":      {hub.HuggingFace, token, nil, true, "belongs to instructor. It has access to all"},
		"not accepted":  {hub.HuggingFace, token, func(s *hubtest.Server) { s.SetAccepted("org/b", false) }, true, "automatically: b.safetensors at URL/org/b"},
		"revoked":       {hub.HuggingFace, "hf_revoked", nil, false, "mistyped, expired or revoked"},
		"abbreviated":   {hub.HuggingFace, "hf_...nted", nil, false, "isn't a complete token"},
		"fine-grained":  {hub.HuggingFace, token, func(s *hubtest.Server) { s.NoGatedAccess = true }, false, "can't read gated models"},
		"a Civitai key": {hub.HuggingFace, key, nil, false, "looks like a Civitai API key"},
		"down":          {hub.HuggingFace, token, answering(http.StatusBadGateway), false, "can't reach Hugging Face"},
		"rate limit":    {hub.HuggingFace, token, answering(http.StatusTooManyRequests), false, "limiting requests"},
		"not the hub":   {hub.HuggingFace, token, answering(http.StatusOK), false, "didn't say whose token"},
		"Civitai":       {hub.Civitai, key, func(s *hubtest.Server) { s.Token = key }, true, "belongs to instructor."},
		"a wrong key":   {hub.Civitai, key, nil, false, "Civitai doesn't accept this token"},
		"an hf_ token":  {hub.Civitai, token, nil, false, "This is a Hugging Face token"},
	} {
		s := hubtest.New(t)
		s.Token = token
		var gated []catalogue.Model
		for _, repo := range []string{"a", "b"} {
			id := catalogue.ID{Folder: "loras", Name: repo + ".safetensors"}
			gated = append(gated, catalogue.Model{ID: id, Link: s.AddGated("org/"+repo, id.Name, []byte(repo))})
		}
		if c.prepare != nil {
			c.prepare(s)
		}
		account := hub.Account{Token: c.token, Mirror: s.URL}
		accounts := hub.Accounts{HuggingFace: account}
		if c.service == hub.Civitai {
			accounts, gated = hub.Accounts{Civitai: account}, nil
		}
		got, err := testToken(t.Context(), accounts, c.service, gated)
		if err != nil {
			got = cluster.MessageOf(err)
		}
		if want := strings.ReplaceAll(c.want, "URL", s.URL); (err == nil) != c.ok || !strings.Contains(got, want) || strings.Contains(got, c.token) {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
		}
	}
}

func TestSettingsTakePrecedenceOverSavedTokens(t *testing.T) {
	m := &Models{settings: hub.Accounts{HuggingFace: hub.Account{Token: "from the environment"}}}
	m.UseTokens(func(s hub.Service) string { return "saved for " + string(s) })
	if got := m.accounts(); got.HuggingFace.Token != "from the environment" || got.Civitai.Token != "saved for Civitai" {
		t.Errorf("got %+v", got)
	}
}
