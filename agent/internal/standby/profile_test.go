package standby

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
)

func TestStandbySaysWhatItLacks(t *testing.T) {
	load := func(environ ...string) profile {
		values, err := config.Load(map[string]string{"roles": "gateway,queue"}, environ)
		if err != nil {
			t.Fatal(err)
		}
		cfg, err := values.Config()
		if err != nil {
			t.Fatal(err)
		}
		p := profileOf(&cfg)
		p.Binaries = map[string]string{"x86_64": "ab"}
		return p
	}
	renting := load("COMFYUME_VERDA_CLIENT_ID=id", "COMFYUME_VERDA_CLIENT_SECRET=hush")
	for want, pair := range map[string][2]profile{
		"":                   {renting, renting},
		"would keep billing": {load(), renting},
		"admin-username":     {load(), load("ADMIN_USERNAME=teacher")},
		"runs release old":   {{Version: "old"}, {Version: "new"}},
		"no agent for x86":   {{}, {}},
	} {
		if got := strings.Join(pair[0].lacks(pair[1]), " "); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
