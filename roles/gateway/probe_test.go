package gateway_test

import "testing"

func TestProbeReadsNoUploadWithoutAToken(t *testing.T) {
	w := open(t, options{})
	for _, q := range []ask{{}, {user: ann}, {header: []string{"Comfyume-Probe: guess"}}} {
		q.method, q.target, q.body = "POST", "/workshop/probe/upload", "data"
		if a := w.ask(q); a.status != 404 || a.header.Get("Comfyume-Probe") != "refused" || a.header.Get("Comfyume-Probe-Size") != "" {
			t.Errorf("%+v: got %+v", q, a)
		}
	}
}
