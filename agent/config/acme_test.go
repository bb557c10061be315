package config_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
)

func TestAutomaticCertificateSettings(t *testing.T) {
	for change, want := range map[string]struct {
		automatic bool
		refusal   string
	}{
		"acme-email=me@example.test":    {automatic: true},
		"acme-accept-terms=false":       {},
		"tls-cert=c.pem tls-key=k.pem":  {},
		"roles=gpu comfyui-url=sketch":  {},
		"domain=":                       {refusal: "public domain"},
		"domain=192.0.2.1":              {refusal: "public domain"},
		"acme-email=me":                 {refusal: "--acme-email"},
		"acme-directory=http://ca.test": {refusal: "https"},
	} {
		flags := map[string]string{"roles": "gateway,queue", "state-dir": t.TempDir(), "domain": "comfy.example.test", "acme-accept-terms": "true"}
		for flag := range strings.FieldsSeq(change) {
			name, value, _ := strings.Cut(flag, "=")
			flags[name] = value
		}
		values, err := config.Load(flags, nil)
		if err != nil {
			t.Fatal(err)
		}
		switch cfg, err := values.Config(); {
		case (err != nil) != (want.refusal != ""), err != nil && !strings.Contains(err.Error(), want.refusal):
			t.Errorf("%s: got %v, want %q", change, err, want.refusal)
		case err == nil && cfg.AutoCertificate() != want.automatic:
			t.Errorf("%s: automatic is %t", change, !want.automatic)
		}
	}
}
