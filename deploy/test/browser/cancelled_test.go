//go:build browser

package browser_test

import "testing"

func TestUndoAndRetryQueueACancelledJobOnce(t *testing.T) {
	t.Parallel()
	a, ann, p := emptyFilm(t)
	instruct(t, a, "queue", "pause")
	chooseTemplate(p, "sketch_text_to_video")
	typePrompt(p, "Fog on the pier")
	queueFromBar(p)
	chooseFilmAction(p, "Show jobs you cancelled")
	const tiles = `[...document.querySelectorAll("[data-job]")].map((tile) => tile.dataset.job).join()`
	cancel := func() {
		becomes(t, p, tiles, "waiting")
		p.Text(`document.querySelector("#toasts").replaceChildren(), ""`)
		p.Text(`document.querySelector("[data-job] [aria-label^=Cancel]").click(), ""`)
		p.When(`(window.undo = [...document.querySelectorAll("#toasts button")].find((button) => button.textContent === "Undo"))`)
		becomes(t, p, tiles, "failed")
	}

	cancel()
	p.Text(`undo.click(), ""`)
	cancel()
	press(p, "Retry Fog on the pier")
	p.WaitText("Queued Fog on the pier again.")
	becomes(t, p, `String(JSON.parse(localStorage["workshop.retried"]).length)`, "1") // Other tabs' Undo reads it.
	becomes(t, p, tiles, "waiting")
	const countSubmissions = `((send, n = 0) => {
		window.fetch = (to, ...more) => ((n += String(to).includes("/prompt")), send(to, ...more));
		undo.click();
		return new Promise((resolve) => setTimeout(() => resolve(String(n))));
	})(fetch.bind(window))`
	if sent, open := p.Text(countSubmissions), len(listed(t, ann)); sent != "0" || open != 1 {
		t.Errorf("Undo after Retry sent %s jobs, and %d are waiting", sent, open)
	}
}
