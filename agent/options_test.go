package agent

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/options"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
)

// settings asks a node's page for the settings, or changes one.
func (n *testNode) settings(key, value string) (status int, all map[string]options.Setting, said string) {
	n.shop.t.Helper()
	method, body := http.MethodGet, ""
	if key != "" {
		raw, err := json.Marshal(map[string]string{"key": key, "value": value})
		if err != nil {
			n.shop.t.Fatal(err)
		}
		method, body = http.MethodPost, string(raw)
	}
	r := httptest.NewRequestWithContext(cluster.ActedBy(n.shop.t.Context(), "ada"), method, "/api/settings", strings.NewReader(body))
	w := httptest.NewRecorder()
	n.set.Room()[method+" /api/settings"](w, r)
	var list options.Listed
	if w.Code == http.StatusOK {
		if err := json.Unmarshal(w.Body.Bytes(), &list); err != nil {
			n.shop.t.Fatal(err)
		}
	}
	all = map[string]options.Setting{}
	for _, s := range list.Settings {
		all[s.Key] = s
	}
	return w.Code, all, w.Body.String()
}

// What is set on one machine's page holds on all, outlives restarts, and is taken back to
// what each was started with. What only a newer version understands changes nothing here.
func TestSettingsHoldOnEveryMachine(t *testing.T) {
	dir := t.TempDir()
	inVirtualTime(t, func(s *shop) {
		started := func(c *config.Config) { c.RetainTemp, c.Domain = 24*time.Hour, "old.example.net" }
		mello, mac := s.start("mello", "queue,gateway", started), s.start("mac", "gateway", started)
		s.settled(1, 2)
		s.until("the newest level", time.Minute, func() bool { return mac.Core.Machine.Level() == state.Level })
		set := func(n *testNode, key, value string) options.Setting {
			t.Helper()
			code, all, said := n.settings(key, value)
			if code != http.StatusOK {
				t.Fatalf("%s to %q: %s", key, value, said)
			}
			return all[key]
		}
		if _, all, _ := mello.settings("", ""); all["retain-temp"].Value != "1" || all["retain-temp"].From != "default" || !all["domain"].Change || all["tls-cert"].Change || all["tls-cert"].How == "" {
			t.Errorf("at first there is %+v", all)
		}
		if got := set(mac, "retain-temp", "3"); got.Value != "3" || got.From != "page" {
			t.Errorf("after it was set it is %+v", got)
		}
		set(mac, "templates", dir)
		set(mac, "domain", "https://comfy.example.net/")
		set(mac, "disk", "50")
		hold := func(n *testNode) func() bool {
			return func() bool {
				return n.set.KeepTemp() == 72*time.Hour && n.set.TemplateDir() == dir && n.set.Domain() == "comfy.example.net" && n.Core.Machine.Settings().Quota("ann").Bytes == 50e9
			}
		}
		s.until("the other machine to follow", 5*time.Second, hold(mello))
		mello.stop()
		mello = s.start("mello", "queue,gateway", started)
		s.until("a machine that was restarted to follow", time.Minute, hold(mello))

		for key, value := range map[string]string{"templates": dir + "/none", "retain-temp": "soon", "default-template": "none", "frontend-version": "2", "tls-cert": "a.pem", "retain-tmp": "3"} {
			if code, _, said := mello.settings(key, value); code < 400 || code >= 500 || !strings.Contains(said, ".") {
				t.Errorf("%s to %s is answered %d %s", key, value, code, said)
			}
		}

		// A form checks every value before it saves any, so the check must refuse whatever saving would.
		tabbed := dir + "/a\tb"
		if err := os.Mkdir(tabbed, 0o700); err != nil {
			t.Fatal(err)
		}
		if mello.set.Set(s.t.Context(), "templates", tabbed, true) == nil {
			t.Error("a folder that can't be saved passes the check")
		}
		if err := mello.set.Set(s.t.Context(), "retain-temp", "5", true); err != nil || !hold(mello)() {
			t.Errorf("checking a value changed it, or failed: %v", err)
		}

		// A newer version knows another setting, and more of one that there is.
		ctx := cluster.ActedBy(s.t.Context(), "eve")
		for key, value := range map[string]string{"hologram": "on", "retain-temp": "until friday"} {
			if err := cluster.Commit(ctx, mello.Core.Propose, &state.SetOption{Key: key, Value: value}); err != nil {
				t.Fatal(err)
			}
		}
		_, all, _ := mello.settings("", "")
		if h, temp := all["hologram"], all["retain-temp"]; h.Change || h.How == "" || temp.Value != "1" || temp.From != "default" || !strings.Contains(temp.Help, "until friday") || mello.set.KeepTemp() != 24*time.Hour {
			t.Errorf("of what it does not know it says %+v and %+v", h, temp)
		}

		if got := set(mello, "domain", ""); got.Value != "old.example.net" || got.From != "default" {
			t.Errorf("taken back it is %+v", got)
		}
		var acts []string
		for _, a := range mello.Core.Machine.Audits(20) {
			acts = append(acts, a.Actor+" "+a.What)
		}
		for _, want := range []string{"ada set domain to comfy.example.net", "ada reset the setting domain", "ada set retain-temp to 72h"} {
			if !slices.Contains(acts, want) {
				t.Errorf("the audit lacks %q: %q", want, acts)
			}
		}

		// Results are never deleted in the hour after a change, whatever it was. The hour is
		// played without the nodes, whose every heartbeat would be played too.
		set(mello, "retain-outputs", "30")
		mac.stop()
		mello.stop()
		for _, c := range []struct{ after, want time.Duration }{{time.Minute, 0}, {time.Hour, 720 * time.Hour}} {
			if time.Sleep(c.after); mello.set.KeepOutputs() != c.want {
				t.Errorf("%s later results are kept for %s, want %s", c.after, mello.set.KeepOutputs(), c.want)
			}
		}
	})
}
