package attention

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestFrontendGapIsOneWarning(t *testing.T) {
	var workers []status.Worker
	for _, wanted := range []string{"1.60.2", "1.61.13", "1.61.2", "9.9 now"} {
		workers = append(workers, status.Worker{State: "idle", Frontend: wanted})
	}
	now := time.Now()
	for kind, report := range map[*condition.Kind]reports.Report{
		condition.FrontendBehind:        {Frontend: "1.59.1"},
		condition.FixedFrontendBehind:   {Frontend: "1.59.1", FrontendFixed: true},
		condition.FrontendNotDownloaded: {Frontend: "1.59.1", FrontendMissing: "1.61.13"},
	} {
		offline := reports.Heard{Report: reports.Report{Frontend: "1.37.11", FrontendFixed: true}, At: now.Add(-time.Hour)}
		got := Facts{Now: now, Heard: []reports.Heard{offline, {Report: report, At: now}}}.otherFrontend(workers)
		if len(got) != 1 || !kind.Is(got[0]) || got[0].Level != status.Warn || got[0].Subject.Name != "1.61.13" {
			t.Errorf("%s: got %+v", kind.Code, got)
		}
	}
}
