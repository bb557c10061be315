package frontend

import "testing"

func TestWheelOrChecksumAloneKeepsAnEarlierDefault(t *testing.T) {
	for _, cfg := range []Config{{Wheel: "/srv/comfyui_frontend_package-1.58.1-py3-none-any.whl"}, {SHA256: pins()["1.58.1"]}} {
		if got := cfg.impliedVersion(); got != "1.58.1" {
			t.Errorf("%+v implies %s", cfg, got)
		}
	}
	if got := (Config{}).impliedVersion(); got != DefaultVersion || Caution(got) != "" {
		t.Errorf("the default is %s: %s", got, Caution(got))
	}
}
