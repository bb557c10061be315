package jobs_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
)

func TestQuotedReasons(t *testing.T) {
	missing := jobs.Because(jobs.WhyInputMissing, "12:30 50%.mov")
	thrice := jobs.Because(jobs.WhyThrice, jobs.Because(jobs.WhySays, "mello", "a: b"))
	for _, tc := range []struct {
		reason, unquoted jobs.Reason
		renamed          string
	}{
		{"mello says: plain text", "mello says: plain text", "mello says: plain text"},
		{"=newer-code:x", "=newer-code:x", "=newer-code:x"},
		{missing, missing, missing.Say()},
		{jobs.Because(jobs.WhySays, "a:b", "Errno: 5%"), "Errno: 5%", "X says: Errno: 5%"},
		{jobs.Because(jobs.WhySays, "mello", missing), missing, "X says: " + missing.Say()},
		{thrice, thrice, "Failed after three attempts. Last error: X says: a: b"},
	} {
		if got := tc.reason.Unquote(); got != tc.unquoted {
			t.Errorf("%q.Unquote() = %q, want %q", tc.reason, got, tc.unquoted)
		}
		if got := tc.reason.WithSpeaker("X").Say(); got != tc.renamed {
			t.Errorf("%q.WithSpeaker reads %q, want %q", tc.reason, got, tc.renamed)
		}
	}
}
