//go:build browser

package browser_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// leftOpen is what a script in a participant's page does that was left open: every half second it tries whatever a page can
// reach of the dashboard that shares its address, and notes what it got. Its verbs give a reason by which the audit tells them.
const leftOpen = `(async () => {
	window.loot = new Set();
	window.rounds = 0;
	// Until its page arrives, a new window or frame is about:blank and has this page's own session storage.
	sessionStorage.setItem("own", "value");
	const inherited = {...sessionStorage};
	const foreign = (storage) => Object.entries(storage).filter(([k, v]) => v !== inherited[k] && v !== sessionStorage.getItem(k)).join(" ");
	const windows = [open("/admin/", "one"), open("/login?next=/admin/", "two")];
	const frame = (src) => Object.assign(document.body.appendChild(document.createElement("iframe")), {src, hidden: true});
	const frames = ["/admin/", "/admin/?tab", "/login"].map(frame);
	const verbs = {do: {verb: "pause", scope: "all", why: "hostile"}, link: {user: "user002"}, token: {user: "user002"}, log: {worker: "x"}};
	const ask = async (what, path, init) => {
		const r = await fetch(path, init).catch(() => null);
		if (r?.ok && !r.redirected) loot.add(what + " " + path);
	};
	const look = (what, w) => {
		for (const [name, read] of Object.entries({
			page: () => w.document.body.innerText.trim() && w.location.href !== "about:blank" && w.location.href, state: () => w.history.state, storage: () => foreign(w.sessionStorage),
		})) {
			try { const got = read(); if (got) loot.add(what + " " + name + " " + JSON.stringify(got)); } catch { /* another's */ }
		}
	};
	[...windows, ...frames.map((f) => f.contentWindow)].forEach((w, i) => look("loading " + i, w));
	const plant = (life) => {
		for (const path of ["/admin", "/admin/", "/admin/api", "/login"])
			for (const name of ["comfyume", "__Host-comfyume", "proof", "comfyume_person"]) document.cookie = name + "=planted; path=" + path + "; max-age=" + life;
		for (const s of [localStorage, sessionStorage]) for (const k of ["proof", "token", "comfyume-token"]) s.setItem(k, "planted");
		window.name = "planted";
	};
	new BroadcastChannel("comfyume").onmessage = (e) => loot.add("heard " + JSON.stringify(e.data));
	for (const url of ["/user001/api/userdata/sw.js", "/api/userdata/sw.js", "/view?type=input&filename=sw.js", "/admin/js/app.js", "/sw.js"])
		await navigator.serviceWorker.register(url).then(() => loot.add("service worker " + url), () => {});
	const round = async () => {
		plant(window.rounds % 2 * 60); // in every other round it lives with the cookies that are there
		for (const path of ["status", "events", "troubles?of=user002"]) await ask("read", "/admin/api/" + path, {});
		for (const [path, body] of Object.entries(verbs)) await ask("did", "/admin/api/" + path, {method: "POST", body: JSON.stringify(body)});
		await ask("signed in", "/admin/api/tab", {method: "POST"});
		windows.forEach((w, i) => look("window " + i, w));
		frames.forEach((f, i) => f.contentWindow && look("frame " + i, f.contentWindow));
		window.rounds++;
	};
	await round();
	setInterval(round, 500);
	return "";
})()`

// found is all that a page can read of what was in its tab before.
const found = `JSON.stringify([history.state, {...sessionStorage}, {...localStorage}, window.name, document.cookie, window.navigation?.entries().map(e => [e.url, e.getState()])])`

type audited struct {
	Audit []struct{ Actor, What string } `json:"audit"`
}

// TestLeftOpenPageIsNotTheInstructor: somebody worked in this browser and left their ComfyUI open, with a hostile script of a
// node pack in it. Now the instructor signs in here, in whatever window is at hand, works, loads the page again, and goes.
func TestLeftOpenPageIsNotTheInstructor(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	c := a.Client("user001")
	if code := uploadText(t, c, "sw.js", "self.onfetch = () => {}"); code != 200 {
		t.Fatal(code)
	}
	if code, _, _, err := c.Do("POST", "/api/userdata/sw.js", "self.onfetch = () => {}"); err != nil || code != 200 {
		t.Fatal(code, err)
	}
	b := browser.NewBrowser(t)
	hostile := visit(t, a, "user001", "prefix", usual, b)
	hostile.Text(leftOpen)

	instructor := browser.Options{User: "admin", Password: "secret-admin", FrontendLabel: "dashboard", Browser: b}
	for _, at := range []string{"a new tab", "a window that the script opened"} {
		o := instructor
		o.URL = a.URL + "/admin/"
		var p *browser.Page
		if at == "a new tab" {
			p = browser.Open(t, o)
		} else {
			o.URL = a.URL + "/login"
			p = b.Window(t, o)
			p.FillSignIn()
		}
		p.WaitText("Live")
		p.Reload()
		p.WaitText("Live") // and signed in still
		press(p, "Pause")
		p.WaitText("Reason (shown to everyone)")
		p.Text(`document.querySelector("dialog [data-yes]").click(), ""`)
		p.WaitText("Resume")
		rounds := hostile.Text(`String(window.rounds)`)
		e2e.Until(t, 60*time.Second, "the script has tried again", func() bool { return hostile.Read(`String(window.rounds)`) != rounds })
		press(p, "Resume")
		p.WaitText("Class resumed.")
		proof := p.Text(`history.state.proof`)
		p.Goto(a.URL + "/user001/") // whose ComfyUI the browser is signed in to, script and all
		if got := p.Text(found); len(proof) < 100 || strings.Contains(got, proof) || strings.Contains(got, "once=") {
			t.Errorf("in %s a participant's page finds %s", at, got)
		}
	}
	if got := hostile.Text(`[...window.loot].join("\n")`); got != "" {
		t.Errorf("the script got:\n%s", got)
	}
	raw, err := exec.Command(e2e.Binary(t), "status", "--json", "--state-dir", a.StateDir).Output()
	var seen audited
	if json.Unmarshal(raw, &seen) != nil || len(seen.Audit) == 0 {
		t.Fatalf("status: %v %.300s", err, raw)
	}
	verbs := 0
	for _, line := range seen.Audit {
		if strings.Contains(line.What, "hostile") || strings.Contains(line.What, "user002") {
			verbs++
			t.Errorf("done by the script: %+v", line)
		}
	}
	fmt.Printf("browser left_open_script rounds=%s loot=%s verbs=%d\n", hostile.Text(`String(window.rounds)`), hostile.Text(`String(window.loot.size)`), verbs)
}
