package templates_test

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/roles/gateway/templates"
)

func TestEachTemplateIsServedWithItsOwnStableID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const copied = ` { "nodes": [{"id":1,"type":"Draw","widgets_values":[18446744073709551615]}], "id" : "shared" }`
		d := open(t, nil)
		id := func(name string) string {
			time.Sleep(2 * time.Second)
			synctest.Wait()
			var w struct{ ID string }
			if err := json.Unmarshal(d.Now().ByName[name].Data, &w); err != nil {
				t.Fatal(err)
			}
			return w.ID
		}
		d.put("rain.json", copied, 1)
		rain := id("rain.json")
		if got, want := string(d.Now().ByName["rain.json"].Data), strings.Replace(copied, "shared", rain, 1); got != want {
			t.Errorf("more than the id changed: %s", got)
		}
		d.put("a copy.json", copied, 0)
		d.put("no id.json", saved, 0)
		seen := map[string]bool{"": true}
		for _, name := range []string{"a copy.json", "no id.json", "rain.json"} {
			got := id(name)
			if seen[got] || got != templates.WorkflowID(name) {
				t.Errorf("%s has the id %q", name, got)
			}
			seen[got] = true
		}
		d.put("rain.json", saved, 2)
		if got := id("rain.json"); got != rain {
			t.Errorf("the id changed from %s to %s", rain, got)
		}
	})
}
