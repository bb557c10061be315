package forms

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestImageIsNeverSentToALeaderThatWouldIgnoreIt(t *testing.T) {
	s, sent := workshop()
	edit := request("renting", fields{"image": " 24.04.cuda13.0 ", "disk": ""})
	if _, err := s.Save(t.Context(), edit); !strings.Contains(fmt.Sprint(err), "Upgrade") || len(*sent) > 0 {
		t.Fatalf("got %v after sending %v, want a refusal", err, *sent)
	}
	s.View = func() status.View { return status.View{Head: status.Head{Level: state.RentalDetailsLevel}} }
	if _, err := s.Save(t.Context(), edit); err != nil {
		t.Fatal(err)
	}
	if got := (*sent)[0].(status.Order).Renting; got.Image != "24.04.cuda13.0" || got.DiskGB != 0 {
		t.Errorf("got %+v, want the image and an automatic disk size", got)
	}
}

func TestTargetWaitIsInMinutesAndWaitsForItsLevel(t *testing.T) {
	s, sent := workshop()
	edit := request("renting", fields{"target": "2,5"})
	if _, err := s.Save(t.Context(), edit); err == nil || len(*sent) != 0 {
		t.Fatalf("got %v after sending %+v, want a refusal", err, *sent)
	}
	view := s.View()
	view.Head.Level = state.RentalDetailsLevel
	s.View = func() status.View { return view }
	if _, err := s.Save(t.Context(), edit); err != nil || (*sent)[0].(status.Order).Renting.TargetWait != 150 {
		t.Errorf("got %v after sending %+v, want a target of 150 seconds", err, *sent)
	}
}
