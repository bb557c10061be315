package day

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestDaysOutsideTheCourseAreNamed(t *testing.T) {
	d := &draft{zone: cluster.TimeZoneNamed("Australia/Sydney")}
	morning := func(day int) status.ClassHours { // 09:00 in Sydney is the day before in UTC.
		return status.ClassHours{At: time.Date(2027, time.March, day-1, 22, 0, 0, 0, time.UTC).UnixMilli()}
	}
	var dated course.Table
	dated.Start, dated.End = "2027-03-02", "2027-03-04"
	added := status.Order{Days: []status.ClassHours{morning(1), morning(2), morning(4), morning(5)}}
	for _, c := range []struct {
		course course.Table
		order  status.Order
		want   string
	}{
		{dated, added, "Outside the course's dates: Mon 1 Mar and Fri 5 Mar."},
		{dated, status.Order{At: morning(8).At}, "Outside the course's dates: Mon 8 Mar."},
		{dated, status.Order{}, ""},
		{course.Table{}, added, ""},
	} {
		if got := strings.Join(outsideCourse(d, c.course, c.order), " "); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
