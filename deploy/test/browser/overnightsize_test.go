//go:build browser

package browser_test

import (
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// withSizeStep makes the page's settings state a step, which none of Sketch's nodes has.
const withSizeStep = `(() => {
	const { fetch } = window;
	window.fetch = async (url, options) => {
		const answer = await fetch(url.replace(/^(new.*)&delta=\w*/, "$1"), options);
		if (!url.startsWith("new?")) return answer;
		const form = await answer.json();
		return Response.json({ ...form, others: form.others.map((field) => ({ ...field, step: 64 })) });
	};
	return "";
})()`

func TestOvernightSizeIsWarnedOfAndReadFromTheFile(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(0x305070, 64, 0, 2)}, nil)
	allEnded(t, ann)
	var made struct{ Takes []struct{ ID string } }
	ann.JSON(t, "GET", "/workshop/takes", nil, &made)
	ann.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": []string{made.Takes[0].ID}, "mark": "star"}, nil)

	p := deskPage(t, a, "film")
	p.Text(withSizeStep)
	typeOvernight(p, made.Takes[0].ID, "height", "216")
	p.WaitText("multiples of 64, so 216 will probably be rounded down. Use 192 or 256")
	keep(p, "overnight-step")

	got := p.Text(`Promise.all([import("./ui/desk/js/player/head.js"), fetch("takes").then((r) => r.json())])
		.then(([{ head }, { takes }]) => head(takes[0])).then(({ pixels }) => String(pixels))`)
	if got != "64,64" {
		t.Errorf("the take's size is read as %s, want 64,64", got)
	}
}
