package main

import (
	"os"
	"testing"
)

func TestRealTestsSayWhichComfyUITheyUsed(t *testing.T) {
	dir := writeFiles(t, map[string]string{".venv/bin/python": "#!/bin/sh\necho 3.13\n"})
	shell := func(script string) {
		t.Helper()
		const git = `git() { command git -c user.name=a -c user.email=a@example.net -c commit.gpgsign=false -c tag.gpgsign=false "$@"; }; `
		if _, err := output("sh", "-ec", git+`cd "$0"; `+script, dir); err != nil {
			t.Fatal(err)
		}
	}
	tested := comfyUI{"v0.33.0", "3.13"}
	wantText(t, describeComfyUI(dir, tested), "NOT THE TESTED VERSION: COMFYUI_DIR has ComfyUI (unknown) on Python (unknown)")
	shell("chmod +x .venv/bin/python; git init -q; git commit -q --allow-empty -m release; git tag v0.33.0")
	wantText(t, describeComfyUI(dir, tested), "COMFYUI_DIR has the tested version, ComfyUI v0.33.0 on Python 3.13.")
	wantText(t, describeComfyUI(dir, comfyUI{"v0.33.0", "3.14"}), "NOT THE TESTED VERSION", "Python 3.13, but workshops install ComfyUI v0.33.0 on Python 3.14.")
	shell("git commit -q --allow-empty -m later")
	wantText(t, describeComfyUI(dir, tested), "NOT THE TESTED VERSION: COMFYUI_DIR has ComfyUI v0.33.0-1-g")
}

func TestWorkflowAndManualNameTheTestedComfyUI(t *testing.T) {
	tested, err := testedComfyUI("../..")
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string][]string{
		".github/workflows/newest-comfyui.yml": {"release: [" + tested.tag + ", ", ", newest]", `python-version: "` + tested.python + `"`},
		"deploy/guide/testing.md":              {tested.String()},
	} {
		text, err := os.ReadFile("../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		wantText(t, string(text), want...)
	}
}
