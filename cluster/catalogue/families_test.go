package catalogue

import (
	"strings"
	"testing"
)

func TestKlein9BIsFlaggedWhateverItsSource(t *testing.T) {
	for name, want := range map[string]bool{
		"flux-2-klein-9b-fp8.safetensors": true, "flux-2-klein-base-9b-fp8.safetensors": true, "mine/FLUX2_Klein_9B-Q8_0.gguf": true,
		"flux-2-klein-base-4b.safetensors": false, "ltx-2-19b-dev-fp8.safetensors": false, "grain_klein9b.safetensors": false, "flux2-vae.safetensors": false,
	} {
		for _, page := range []Licence{{}, {Name: "other"}, {Name: "mit", Link: "https://example.net/mirror"}} {
			m := Model{ID: ID{Name: name}, Facts: Facts{Licence: page}}
			warning := (&Table{terms: Terms{Commercial: true}}).Warning(m)
			if m.KnownLicence().NonCommercial() != want || strings.Contains(m.LicenceNotice(), "4B") != want || strings.Contains(warning, "black-forest-labs") != want {
				t.Errorf("%s from %+v: %+v, %q, %q", name, page, m.KnownLicence(), m.LicenceNotice(), warning)
			}
		}
	}
}
