package dynamicvram_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/internal/dynamicvram"
)

const fault, compile = "Fault failed: 2", "aimdo memory compile error: could not start recording"

func TestSuggestionFitsTheErrorsAndTheComfyUI(t *testing.T) {
	recent := func(string) bool { return true }
	withoutCompiler := func(flag string) bool { return flag == "--disable-dynamic-vram" }
	for name, tt := range map[string]struct {
		first, second string
		accepts       func(string) bool
		want          string
	}{
		"faults":           {fault, fault, recent, dynamicvram.Off},
		"compile errors":   {compile, compile, recent, dynamicvram.NoCompiler},
		"both":             {fault, compile, recent, dynamicvram.Off},
		"no compiler flag": {compile, compile, withoutCompiler, dynamicvram.Off},
		"no flags":         {fault, fault, func(string) bool { return false }, ""},
		"attached":         {fault, fault, nil, dynamicvram.Unmanaged},
	} {
		var errs dynamicvram.Errors
		errs.Add(tt.first, tt.accepts)
		errs.Add(tt.second, tt.accepts)
		if message, got := errs.Repeated(); got != tt.want || message != tt.second {
			t.Errorf("%s: got %q for %q, want %q", name, got, message, tt.want)
		}
	}
}

func TestOccasionalErrorsAreNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var errs dynamicvram.Errors
		for range 3 {
			errs.Add(fault, nil)
			if message, _ := errs.Repeated(); message != "" {
				t.Errorf("got %q", message)
			}
			time.Sleep(61 * time.Minute)
		}
	})
}
