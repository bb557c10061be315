package rentcheck_test

import (
	"testing"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestCheckReportsWhatTheProviderGave(t *testing.T) {
	inWorkshop(t, "weaker privacy and speed", func(w *workshop) {
		w.host = world.DescribeHost(&reports.Report{
			Space: &status.Space{Total: 20e9}, Wrong: []reports.Wrong{{Kind: reports.WrongOurUser}},
			Workers: []status.Worker{{Isolation: status.IsolationNoLandlock}},
		}, operations.Report{VolumeSize: 500e9}.Bounded(), true)
		w.start("a", status.Order{})
		w.finish(status.CheckPassed, "Local disk: 20 GB. Model storage: 500 GB.", "relay", "Landlock", "as root", "may fill up during class.")
	})
	inWorkshop(t, "an exposed key", func(w *workshop) {
		w.host = world.DescribeHost(&reports.Report{Wrong: []reports.Wrong{{Kind: reports.WrongKeyExposed, Text: "it requires root"}}}, operations.Report{}, false)
		w.start("a", status.Order{})
		w.finish(status.CheckFailed, "it requires root")
	})
}
