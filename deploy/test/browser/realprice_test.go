//go:build real

package browser_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/comfyorgmock"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

const creditsPerUSD = 211 // the frontend's CREDITS_PER_USD

type dollars struct {
	Min  float64 `json:"min_usd"`
	Max  float64 `json:"max_usd"`
	Unit string
}

type filmPrice struct {
	dollars
	Rates                []dollars
	Approximate, Unknown bool
}

type pricedForm struct {
	Fields, Others []templates.Field
	Declined       string
	Estimate       struct{ Price *filmPrice }
}

// For each official paid video template, as saved and with other settings, Film's price is the sum of the canvas's
// badges or is marked as unknown. Its form also shows every text that reaches a paid node.
func TestRealPricesEqualTheBadges(t *testing.T) {
	browser.Require(t)
	all, dir := videoTemplates(t, true), t.TempDir()
	for name, raw := range all {
		// Without their links, no model is downloaded.
		raw = []byte(strings.NewReplacer(`"url"`, `"unused"`, `"hash"`, `"unused_hash"`, "https://", "").Replace(string(raw)))
		if err := os.WriteFile(filepath.Join(dir, name+".json"), raw, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	comfyUI := e2e.StartComfyUI(t, t.TempDir(), "--comfy-api-base", comfyorgmock.Start(t).URL)
	var definitions json.RawMessage
	comfyUI.JSON(t, "GET", "/object_info", nil, &definitions)
	info, err := workflow.ParseObjectInfo(definitions)
	if err != nil {
		t.Fatal(err)
	}
	a := start(t, usual, "--templates", dir, "--comfyui-url", comfyUI.Base)
	c := a.Client("user001")
	e2e.Until(t, 5*time.Minute, "the gateway has ComfyUI's node definitions", func() bool {
		_, _, list, _ := c.Do("GET", "/workshop/new/templates", nil)
		return strings.Contains(string(list), `"inputs":["image"]`) && !strings.Contains(string(list), "No GPU has connected")
	})
	p, counts := visit(t, a, "user001", "prefix", usual, nil), map[string]int{}
	script := strings.TrimSuffix(strings.TrimSpace(fileText(t, "testdata/badges.js")), ";")
	for _, name := range slices.Sorted(maps.Keys(all)) {
		var form, changed pricedForm
		route := "/workshop/new?template=" + url.QueryEscape(name+".json")
		if code, _, raw, _ := c.Do("GET", route, nil); code != 200 || json.Unmarshal(raw, &form) != nil || form.Declined != "" {
			counts["no form"]++
			t.Logf("no form: %s: %d %s", name, code, form.Declined)
			continue
		}
		counts["texts shown"] += checkPaidTexts(t, name, all[name], info, form.Fields)
		values := otherValues(slices.DeleteFunc(slices.Concat(form.Fields, form.Others), func(f templates.Field) bool {
			return f.Role != templates.RoleSeconds && f.Role != templates.RoleSize && !strings.Contains(f.Widget, "audio") || f.Kind.IsFile()
		}))
		_, _, raw, _ := c.Do("GET", route+"&values="+url.QueryEscape(string(rawjson.Encode(values))), nil)
		if json.Unmarshal(raw, &changed) != nil || changed.Fields == nil {
			counts["changes refused"]++
			t.Logf("changes refused: %s: %s", name, raw)
			values = nil
		}
		var badges [][]string
		answer := p.Text(fmt.Sprintf("(%s)(JSON.parse(%s), %s ?? [])", script, rawjson.Quote(string(all[name])), rawjson.Encode(values)))
		if err := json.Unmarshal([]byte(answer), &badges); err != nil {
			t.Fatalf("%s: the page answered %.300s", name, answer)
		}
		for i, drawn := range badges {
			when, price := []string{"saved", "changed"}[i], []pricedForm{form, changed}[i].Estimate.Price
			verdict := comparePrice(price, drawn)
			counts[when+" "+verdict]++
			if verdict == "different" {
				t.Errorf("%s, %s: Film has %+v, and the canvas %q", name, when, price, drawn)
			} else if verdict == "unknown" {
				t.Logf("unknown: %s, %s: the canvas has %q", name, when, drawn)
			}
		}
	}
	fmt.Printf("prices templates=%d %v\n", len(all), counts)
	if counts["saved exact"] < len(all)/5 || counts["changed exact"] < len(all)/10 {
		t.Error("too few templates have an exact price")
	}
}

// checkPaidTexts returns the number of sample texts that reach a paid node directly or through other texts. Each must be a field.
func checkPaidTexts(t *testing.T, name string, flow []byte, info *workflow.ObjectInfo, fields []templates.Field) (count int) {
	t.Helper()
	if single := saved.WithOneStoryboard(flow, info); single != nil { // Film leaves out the others.
		flow = single
	}
	nodes, err := saved.Prompt(flow, info)
	if err != nil {
		t.Fatal(err)
	}
	var check func(id string)
	check = func(id string) {
		class, _ := info.Class(nodes[id].Class)
		for input, raw := range nodes[id].Inputs {
			text, _ := rawjson.Text(raw)
			if spec, _ := class.Input(input); spec.Type != "STRING" {
				continue
			}
			if link := workflow.ParseLink(raw); link != nil {
				check(link.Node)
			} else if text != "" {
				count++
				if !slices.ContainsFunc(fields, func(f templates.Field) bool { return slices.Contains(f.Targets, saved.Target{Node: id, Input: input}) }) {
					t.Errorf("%s: the form hides %s of node %s", name, input, id)
				}
			}
		}
	}
	for id, n := range nodes {
		if class, known := info.Class(n.Class); known && class.APINode {
			check(id)
		}
	}
	return count
}

var badgeText = regexp.MustCompile(`^(~?)([\d.,]+)(?:[-/]([\d.,]+))? credits(.*)$`)

// comparePrice returns the kind of a price that equals the badges, or else "unknown" or "different".
func comparePrice(price *filmPrice, badges []string) string {
	if price == nil && len(badges) == 0 {
		return "without paid nodes"
	}
	if price == nil {
		return "different"
	}
	if price.Unknown {
		return "unknown"
	}
	usd := func(credits string) float64 {
		n, _ := strconv.ParseFloat(strings.ReplaceAll(credits, ",", ""), 64) // The pattern only matches numbers.
		return n / creditsPerUSD
	}
	same := func(a, b dollars) bool { // A badge is rounded to a tenth of a credit.
		return max(math.Abs(a.Min-b.Min), math.Abs(a.Max-b.Max)) <= 0.0501*float64(len(badges))/creditsPerUSD && a.Unit == b.Unit
	}
	var total dollars
	rates, approximate := slices.Clone(price.Rates), false
	for _, badge := range badges {
		m := badgeText.FindStringSubmatch(badge)
		if m == nil {
			return "different"
		}
		approximate = approximate || m[1] != ""
		one := dollars{usd(m[2]), usd(cmp.Or(m[3], m[2])), strings.TrimSpace(regexp.MustCompile(`^/`).ReplaceAllString(m[4], "per "))}
		if one.Unit == "per Run" {
			total.Min, total.Max = total.Min+one.Min, total.Max+one.Max
		} else if at := slices.IndexFunc(rates, func(rate dollars) bool { return same(rate, one) }); at >= 0 {
			rates = slices.Delete(rates, at, at+1)
		} else {
			return "different"
		}
	}
	switch {
	case len(rates) > 0 || !same(total, price.dollars) || approximate != price.Approximate:
		return "different"
	case len(price.Rates) > 0:
		return "rate"
	case price.Min != price.Max:
		return "range"
	case approximate:
		return "approximate"
	}
	return "exact"
}
