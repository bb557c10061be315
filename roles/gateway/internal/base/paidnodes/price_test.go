package paidnodes

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

const localClasses = `
"Save": {"output_node": true}, "PrimitiveInt": {}, "Measure": {}, "Each": {"output_is_list": [true]},
"PrimitiveString": {"input": {"required": {"value": ["STRING"]}}}, "ComfySwitchNode": {}, "BranchNode": {},
"StartLoop": {}, "EndLoop": {"output_is_list": [true]}, "NoBadge": {"api_node": true}`

func paidClass(name, expr string) string {
	return fmt.Sprintf(`%q: {"api_node": true, "input": {"required": {"words": ["STRING"]}}, "price_badge": {"engine": "jsonata", "expr": %s, "depends_on": {
"widgets": [{"name": "n", "type": "INT"}, {"name": "model.size", "type": "COMBO"}, {"name": "audio", "type": "BOOLEAN"}],
"inputs": ["image"], "input_groups": ["refs"]}}},`, name, rawjson.Quote(expr))
}

func parse(t *testing.T, classes, prompt string) (*workflow.Graph, *workflow.ObjectInfo) {
	t.Helper()
	info, err := workflow.ParseObjectInfo([]byte("{" + classes + localClasses + "}"))
	if err != nil {
		t.Fatal(err)
	}
	g, err := workflow.ParseGraph([]byte("{" + prompt + "}"))
	if err != nil {
		t.Fatal(err)
	}
	return g, info
}

func node(id any, class, inputs string) string {
	return fmt.Sprintf(`"%v": {"class_type": %q, "inputs": {%s}}`, id, class, inputs)
}

// priceOf returns the price of one paid node with a new seed. Its inputs can link to nodes 2 to 4.
func priceOf(ctx context.Context, t *testing.T, p *Prices, expr, inputs string) Price {
	t.Helper()
	g, info := parse(t, paidClass("Paid", expr), strings.Join([]string{
		node(1, "Paid", inputs), node(2, "PrimitiveInt", `"value": 7`), node(3, "Measure", ""), node(4, "Each", ""), node(9, "Save", `"in": ["1", 0]`),
	}, ","))
	return p.Total(ctx, g, info, Running(g, info, nil), []string{"1"})
}

func exactly(usd float64) Price { return Price{Amount: Amount{Min: usd, Max: usd}} }

var unknown = Price{Unknown: true}

func TestBadgesAreReadAsTheFrontendReadsThem(t *testing.T) {
	const perSecond, bySize = `{"type": "usd", "usd": 0.25 * widgets.n}`, `{"usd": $lookup(widgets, "model.size") = %s ? 1 : 2}`
	for _, c := range []struct {
		expr, inputs string
		want         Price
	}{
		{perSecond, `"n": 4`, exactly(1)},
		{perSecond, `"n": " 8 "`, exactly(2)},
		{perSecond, `"n": ["2", 0]`, exactly(1.75)},
		{perSecond, `"n": ["3", 0]`, unknown},
		{perSecond, `"n": 4, "image": ["4", 0]`, unknown},
		{perSecond, ``, unknown},
		{fmt.Sprintf(bySize, `"4k"`), `"model.size": " 4K"`, exactly(1)},
		{fmt.Sprintf(bySize, `"5"`), `"model.size": "5"`, exactly(1)},
		{fmt.Sprintf(bySize, `5`), `"model.size": 5`, exactly(1)},
		{`{"usd": widgets.audio ? 1 : 2}`, `"audio": false`, exactly(2)},
		{`{"usd": inputs.image.connected ? 1 : 2}`, `"image": ["3", 0]`, exactly(1)},
		{`{"usd": inputGroups.refs}`, `"refs.a": ["3", 0], "refs.b": ["3", 0], "refs.c": 1, "refsx": ["3", 0]`, exactly(2)},
		{`{"type": "range_usd", "min_usd": 3, "max_usd": 1, "format": {"approximate": true}}`, ``, Price{Amount: Amount{Min: 1, Max: 3}, Approximate: true}},
		{`{"type": "usd", "usd": 1, "format": {"suffix": "/second", "note": "(input)"}}`, ``, Price{Rates: []Amount{{1, 1, "per second (input)"}}}},
		{`{"type": "list_usd", "usd": [1, 2], "format": {"suffix": " per 1K tokens"}}`, ``, Price{Rates: []Amount{{1, 2, "per 1K tokens"}}}},
		{`{"type": "list_usd", "usd": [1, 2]}`, ``, unknown},
		{`{"type": "usd", "usd": 1, "format": {"note": "(base)"}}`, ``, unknown},
		{`{"type": "text", "text": "Token-based"}`, ``, unknown},
		{`{"type": "range_usd", "min_usd": 1}`, ``, unknown},
	} {
		if diff := cmp.Diff(c.want, priceOf(t.Context(), t, NewPrices(), c.expr, c.inputs)); diff != "" {
			t.Errorf("%s with %s:\n%s", c.expr, c.inputs, diff)
		}
	}
}

func TestHostileFormulasHaveAnUnknownPrice(t *testing.T) {
	p := NewPrices()
	for name, expr := range map[string]string{
		"endless recursion": `($f := function($n) { 1 + $f($n + 1) }; {"usd": $f(0)})`,
		"exponential time":  `($f := function($n) { $n = 0 ? 0 : $f($n - 1) + $f($n - 1) }; {"usd": $f(80)})`,
		"doubling text":     `($f := function($s, $n) { $n = 0 ? $s : $f($s & $s, $n - 1) }; {"usd": $length($f("x", 60)) * 0})`,
		"one allocation":    `{"usd": $length($pad("", 2000000000)) * 0}`,
		"too long":          `{"usd": 1}` + strings.Repeat(" ", maxBadgeBytes),
		"unbalanced":        strings.Repeat("(", 30_000),
		"negative":          `{"usd": -1}`,
		"huge":              `{"usd": 1e308}`,
		"division by zero":  `{"usd": 1 % 0}`,
		"not a number":      `{"type": "usd", "usd": "1"}`,
		"a function":        `$sum`,
		"empty":             ``,
	} {
		if got := priceOf(t.Context(), t, p, expr, ""); !cmp.Equal(got, unknown) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
	long := priceOf(t.Context(), t, p, `{"type": "usd", "usd": 1, "format": {"suffix": $pad("/\n", 100000, "x")}}`, "")
	if len(long.Rates) != 1 || len(long.Rates[0].Unit) > 60 || strings.Contains(long.Rates[0].Unit, "\n") {
		t.Errorf("a long unit gives %.200v", long)
	}
}

func TestOnlyFinishedEvaluationsAreRemembered(t *testing.T) {
	p := NewPrices()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for i, step := range []struct {
		ctx  context.Context
		want Price
	}{{ended, unknown}, {t.Context(), exactly(1)}, {ended, exactly(1)}} {
		if got := priceOf(step.ctx, t, p, `{"usd": 1}`, ""); !cmp.Equal(got, step.want) {
			t.Errorf("step %d: got %+v, want %+v", i, got, step.want)
		}
	}
}

// In a chain of nodes, those after the output cost nothing, and those before the first new seed may be reused.
func TestATotalKeepsEveryDoubtOfItsParts(t *testing.T) {
	classes := paidClass("Exact", `{"usd": widgets.n / 10}`) + paidClass("Rate", `{"type": "usd", "usd": 1, "format": {"suffix": "/second"}}`) +
		paidClass("About", `{"type": "range_usd", "min_usd": 1, "max_usd": 2, "format": {"approximate": true}}`) + paidClass("Broken", `(`)
	p := NewPrices()
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		length := 1 + r.IntN(6)
		saved, reseeded := r.IntN(length), r.IntN(length+1)
		nodes, want := []string{node("out", "Save", fmt.Sprintf(`"in": ["%d", 0]`, saved))}, Price{}
		for i := range length {
			class, n := []string{"Exact", "Exact", "About", "Rate", "Broken", "NoBadge", "Measure"}[r.IntN(7)], 1+r.IntN(3)
			nodes = append(nodes, node(i, class, fmt.Sprintf(`"n": %d, "in": ["%d", 0]`, n, i-1)))
			switch {
			case i > saved, class == "Measure":
			case class == "Exact":
				want.Min, want.Max, want.Reusable = want.Min+float64(n)/10, want.Max+float64(n)/10, want.Reusable || i < reseeded
			case class == "About":
				want.Min, want.Max, want.Approximate, want.Reusable = want.Min+1, want.Max+2, true, want.Reusable || i < reseeded
			case class == "Rate":
				want.Rates = append(want.Rates, Amount{1, 1, "per second"})
			default:
				want.Unknown = true
			}
		}
		r.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
		g, info := parse(t, classes, strings.Join(nodes, ","))
		got := p.Total(t.Context(), g, info, Running(g, info, nil), []string{fmt.Sprint(reseeded)})
		if diff := cmp.Diff(want, got, cmp.Comparer(func(a, b float64) bool { return math.Abs(a-b) < 1e-9 })); diff != "" {
			t.Fatalf("seed %d:\n%s", seed, diff)
		}
	}
}

func TestTooManyPaidNodesAreNeverAnExactPrice(t *testing.T) {
	nodes := []string{node("out", "Save", fmt.Sprintf(`"in": ["%d", 0]`, maxNodes))}
	for i := range maxNodes + 1 {
		nodes = append(nodes, node(i, "Paid", fmt.Sprintf(`"in": ["%d", 0]`, i-1)))
	}
	g, info := parse(t, paidClass("Paid", `{"usd": 1}`), strings.Join(nodes, ","))
	if got := NewPrices().Total(t.Context(), g, info, Running(g, info, nil), nil); !got.Unknown || got.Max != maxNodes {
		t.Errorf("got %+v", got)
	}
}

func TestTextsIncludeBothBranchesOfASwitchButNothingAfterThePaidNode(t *testing.T) {
	g, info := parse(t, paidClass("Paid", ""), strings.Join([]string{
		node(1, "PrimitiveString", `"value": "on"`), node(2, "PrimitiveString", `"value": "off"`),
		node(3, "ComfySwitchNode", `"switch": true, "on_true": ["1", 0], "on_false": ["2", 0]`), node(4, "Paid", `"words": ["3", 0]`),
		node(5, "PrimitiveString", `"value": "a file name"`), node(6, "Paid", `"words": "unconnected"`), node(9, "Save", `"in": ["4", 0], "name": ["5", 0]`),
	}, ","))
	if got := fmt.Sprint(Texts(g, info)); got != "[{1 value} {2 value}]" {
		t.Errorf("got %s", got)
	}
}

func TestOnlyANodeThatRunsOnceHasAnExactPrice(t *testing.T) {
	const kling = `"Paid": {"api_node": true, "python_module": "comfy_api_nodes.nodes_kling", "price_badge": {"engine": "jsonata", "expr": "{'usd': 1}"}},`
	start, end := node(2, "StartLoop", ""), node(3, "EndLoop", `"output_value": ["1", 0]`)
	saved := func(id int) string { return node(9, "Save", fmt.Sprintf(`"in": ["%d", 0]`, id)) }
	for name, c := range map[string]struct {
		nodes []string
		once  bool
	}{
		"in a loop":        {[]string{start, node(1, "Paid", `"seed": ["2", 0]`), end, saved(3)}, false},
		"deep in a loop":   {[]string{start, node(4, "Measure", `"in": ["2", 0]`), node(1, "Paid", `"in": ["4", 0]`), end, saved(3)}, false},
		"in a pack's loop": {[]string{node(2, "easy forLoopStart", ""), node(1, "Paid", `"seed": ["2", 0]`), saved(1)}, false},
		"only feeding the next iteration": {[]string{
			start, node(1, "Paid", `"in": ["2", 4]`), saved(2), node(3, "EndLoop", `"next_iteration_value": ["1", 0], "terminations.termination0": ["9", 0]`),
		}, false},
		"before a loop": {[]string{
			node(1, "Paid", ""), node(2, "StartLoop", `"initial_iteration_value": ["1", 0]`), node(3, "EndLoop", `"output_value": ["2", 4]`), saved(3),
		}, true},
		"one of two branches": {[]string{
			node(1, "Paid", ""), node(2, "Paid", ""), saved(3),
			node(3, "BranchNode", `"autogrow.branch0": ["1", 0], "autogrow.branch1": ["2", 0], "branch": "b", "branch_names": {"__value__": ["a", "b"]}`),
		}, true},
	} {
		g, info := parse(t, kling, strings.Join(c.nodes, ","))
		want := map[bool]Price{true: exactly(1), false: unknown}[c.once]
		if got := NewPrices().Total(t.Context(), g, info, Running(g, info, []string{"9"}), []string{"1", "2"}); !cmp.Equal(got, want) {
			t.Errorf("%s: the price is %+v, want %+v", name, got, want)
		}
		if got := BuysOnce(g, info, []string{"9"}, "0.50.0"); got != c.once {
			t.Errorf("%s: BuysOnce is %t", name, got)
		}
	}
}

func TestANodeThatBuysEachImageOfABatchHasARate(t *testing.T) {
	rate := Price{Rates: []Amount{{1, 1, "per input image"}}}
	for class, want := range map[string]Price{
		"RecraftRemoveBackgroundNode": rate, "RecraftCreativeUpscaleNode": rate, "IdeogramVectorImageToSVGApi": rate, "RecraftTextToImageNode": exactly(1),
	} {
		g, info := parse(t, paidClass(class, `{"usd": 1}`), node(1, class, "")+","+node(9, "Save", `"in": ["1", 0]`))
		if got := NewPrices().Total(t.Context(), g, info, Running(g, info, nil), []string{"1"}); !cmp.Equal(got, want) {
			t.Errorf("%s: the price is %+v, want %+v", class, got, want)
		}
	}
}
