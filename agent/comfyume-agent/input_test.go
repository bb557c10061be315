package main

import (
	"strings"
	"testing"
)

func TestPipedPasswordIsDecoded(t *testing.T) {
	for _, piped := range []string{"pä\n", "\ufeffpä\r\n", "\xff\xfep\x00\xe4\x00\r\x00\n\x00", "\xfe\xff\x00p\x00\xe4\x00\n"} {
		if got, err := readPassword(&terminal{in: strings.NewReader(piped)}, "zoe"); err != nil || got != "pä" {
			t.Errorf("%q: got %q, %v", piped, got, err)
		}
	}
	if got, err := readPassword(&terminal{in: strings.NewReader("p\xe4\n")}, "zoe"); err == nil {
		t.Errorf("guessed %q", got)
	}
}

func TestSubmittedWorkflowIsDecoded(t *testing.T) {
	submit := submitCommand{File: "-"}
	if got, err := submit.body(&terminal{in: strings.NewReader("\xff\xfe{\x00}\x00")}); err != nil || string(got) != `{"prompt":{}}` {
		t.Errorf("got %s, %v", got, err)
	}
	if _, err := submit.body(&terminal{in: strings.NewReader(`{"1":{},}`)}); err == nil || !strings.Contains(err.Error(), "line 1, column 8") {
		t.Errorf("got %v", err)
	}
}

func TestUnreadableResponseIsExplained(t *testing.T) {
	var out struct{ Now int64 }
	for response, want := range map[string]string{"<html>": "this is a web page", `{"Now":"x"}`: "must be a whole number"} {
		if err := decodeResponse([]byte(response), &out); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", response, err, want)
		}
	}
}
