//go:build browser

package browser_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/ui"
)

func TestOnlyTheInstructorIsOfferedTheDynamicVRAMSetting(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	saved := make(chan string, 2)
	settings := ui.Room{"GET /api/plan": answers(`null`), "POST /api/settings": func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		saved <- string(body)
		answers(`{"settings":[]}`)(w, r)
	}}
	p := browser.Open(t, browser.Options{FrontendLabel: "dynamic-vram", URL: serveLesson(t, func(v *status.View) {
		v.Attention = nil
		for i, kind := range []*condition.Kind{condition.DynamicVRAMFailing, condition.CompilerFailing} {
			v.Attention = append(v.Attention, kind.New(condition.Args{Node: fmt.Sprint("verda-", i+1)}))
		}
	}, pictures(), settings)})
	press(p, "Dynamic VRAM keeps failing on verda-1")
	for label, value := range map[string]string{"Turn off dynamic VRAM": "off", "Turn off the compiler": "no-compiler"} {
		p.Click("^" + label + "$")
		e2e.Until(t, time.Minute, "the setting is sent", func() bool { return len(saved) > 0 })
		if got, want := <-saved, `{"key":"dynamic-vram","value":"`+value+`"}`; got != want {
			t.Errorf("%s sent %s, want %s", label, got, want)
		}
	}
	p.WaitText("Saved. Each GPU will restart ComfyUI")
	keep(p, "dynamic-vram")

	p.Text(`history.replaceState({ assistant: "Sam Rivera" }, ""), ""`)
	p.Reload()
	wait(p, "body[data-assistant]")
	showAttention(p)
	p.WaitText("Turning off dynamic VRAM should stop this")
	keep(p, "dynamic-vram-assistant")
	if buttons := p.Text(`[...document.querySelectorAll("button")].filter((b) => b.checkVisibility()).map((b) => b.innerText).join()`); strings.Contains(buttons, "Turn off") {
		t.Errorf("an assistant is offered %s", buttons)
	}
}
