package installer

import (
	"strings"
	"testing"
)

func TestV1SettingsAreShownAndNeedConsent(t *testing.T) {
	v1 := t.TempDir()
	write(t, v1+"/.env", "USER_CREDENTIALS_USER001=user001:topsecret\nQUEUE_MODE=round_robin\nHF_TOKEN=topsecret\nNTFY_TOPIC=topsecret\n")
	write(t, v1+"/data/outputs/.gitkeep", "")
	for name, c := range map[string]struct {
		answers    []string
		flag, want bool
	}{
		"confirmed":   {answers: []string{"", "y"}, want: true},
		"declined":    {answers: []string{"", "n"}},
		"no terminal": {},
		"flag":        {flag: true, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			g := m.guide(c.answers...)
			g.V1, g.ApplyV1 = v1, c.flag
			if err := g.offerImport(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
			expectTexts(t, &m.output, "queue order round-robin", "Hugging Face", "ntfy (sends a test message)")
			if strings.Contains(m.output.String()+m.read(pendingImport), "topsecret") {
				t.Error("a secret was shown or saved")
			}
			// A later run resumes with the same answer.
			if planned, err := m.guide().plannedImport(); err != nil || planned.ApplySettings != c.want || planned.Outputs != "" {
				t.Errorf("planned %+v: %v", planned, err)
			}
		})
	}
}
