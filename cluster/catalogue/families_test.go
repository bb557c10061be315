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

func TestLicencesAreNamedAndEUExclusionsFlagged(t *testing.T) {
	const h3 = "MiniMax H3 Community License"
	for name, want := range map[string]Licence{
		"minimax_h3_fl2va_pruned_int8_convrot.safetensors":          {Name: h3, NotInEU: true},
		"fastvideo_fasth3_8step_v2_pruned_int8_convrot.safetensors": {Name: h3, NotInEU: true},
		"pika_h3_flex_fl2va_v1_bf16.safetensors":                    {Name: h3, NotInEU: true},
		"minimax_h3_image_pruned_int8_convrot.safetensors":          {Name: "MiniMax-H3-Image Community License", NotInEU: true},
		"hunyuanvideo1.5_720p_i2v_fp16.safetensors":                 {Name: "Tencent Hunyuan Community License", NotInEU: true},
		"ltx-2.5-22b-distilled-transformer-bf16.safetensors":        {Name: "LTX-2.x Community License"},
		"ltx-2.5-video-vae-bf16.safetensors":                        {Name: "LTX-2.x Community License"},
		"ltx-2.3-22b-dev-fp8.safetensors":                           {Name: "LTX-2 Community License"},
		"minimax_music3_dit_fp16.safetensors":                       {},
	} {
		m := Model{ID: ID{Name: name}}
		got, warning := m.KnownLicence(), (&Table{terms: Terms{Country: "FI"}}).Warning(m)
		m.Licence = Licence{Name: "mit", Link: "https://example.net/mirror"}
		if got.Name != want.Name || got.NotInEU != want.NotInEU || (warning != "") != want.NotInEU || m.KnownLicence().NotInEU != want.NotInEU {
			t.Errorf("%s: %+v, %q; from a mirror, %+v", name, got, warning, m.KnownLicence())
		}
	}
}
