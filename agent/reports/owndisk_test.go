package reports_test

import (
	"testing"

	"github.com/ahelme/comfyume/agent/reports"
)

func TestOwnDiskFullIsReadFromItsCode(t *testing.T) {
	full := reports.Report{Wrong: []reports.Wrong{{Kind: reports.WrongDiskFull}}}
	other := reports.Report{Wrong: []reports.Wrong{{Kind: reports.WrongAside, Text: "This machine's disk is full."}}}
	if !full.OwnDiskFull() || other.OwnDiskFull() {
		t.Errorf("got %v and %v, want true and false", full.OwnDiskFull(), other.OwnDiskFull())
	}
}
