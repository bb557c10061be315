package models

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/hub/hubtest"
)

func TestRefusedDownloadRevealsARevokedToken(t *testing.T) {
	s := hubtest.New(t)
	s.Token = "hf_new"
	row := catalogue.Model{ID: catalogue.ID{Folder: "vae", Name: "a.safetensors"}, Link: s.AddGated("org/a", "a.safetensors", nil), Wanted: 1}
	m, token := &Models{settings: hub.Accounts{HuggingFace: hub.Account{Mirror: s.URL}}}, "hf_revoked"
	m.hub = hub.NewWithAccounts(m.accounts)
	m.UseTokens(func(service hub.Service) string { return map[hub.Service]string{hub.HuggingFace: token}[service] })
	var checked backoff
	expect := func(when string, rejected bool, failed ...catalogue.Copy) {
		t.Helper()
		m.checkTokens(t.Context(), catalogue.Restore(catalogue.Snapshot{Models: []catalogue.Model{row}, Holdings: []catalogue.Holding{{Failed: failed}}}), &checked)
		if got := m.site(row.Link); got != (hub.Site{Service: hub.HuggingFace, TokenRejected: rejected, TokenUnchecked: !rejected && len(failed) == 0}) {
			t.Errorf("%s: %+v", when, got)
		}
	}
	refusal := catalogue.Copy{ID: row.ID, Trouble: catalogue.Gated}
	expect("before any download", false)
	expect("after a refusal", true, refusal)
	expect("after the machine was deleted", true)
	token = s.Token
	expect("with a new token", false, refusal)
	expect("after the licence was accepted", false)
	s.Token = "hf_newer"
	expect("after a second revocation within a minute", true, refusal)
}
