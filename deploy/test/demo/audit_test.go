package main

import "testing"

func TestAuditCountsEachOutcome(t *testing.T) {
	oneTake := []take{{ID: "t1", Job: "a"}}
	for _, c := range []struct {
		name     string
		mustFail bool
		records  []jobRecord
		takes    []take
		want     string
		fault    bool
	}{
		{name: "finished", records: []jobRecord{{"a", "completed"}}, takes: oneTake, want: "1 finished once, 0 failed as scripted, 0"},
		{name: "failed as scripted", mustFail: true, records: []jobRecord{{"a", "failed"}}, want: "0 finished once, 1 failed as scripted, 0"},
		{name: "cancelled", records: []jobRecord{{"a", "cancelled"}}, want: "0 finished once, 0 failed as scripted, 1 cancelled, 0"},
		{name: "unfinished", records: []jobRecord{{"a", "pending"}}, want: "0 finished once, 0 failed as scripted, 1 unfinished, 0"},
		{
			name: "queued twice", records: []jobRecord{{"a", "completed"}, {"b", "completed"}}, takes: oneTake,
			want: "1 finished once, 0 failed as scripted, 1 more queued outside the script, 0",
		},
		{name: "lost job", fault: true},
		{name: "no take", records: []jobRecord{{"a", "completed"}}, fault: true},
		{name: "lost file", records: []jobRecord{{"a", "completed"}}, takes: []take{{ID: "t1", Job: "a", Lost: true}}, fault: true},
		{name: "two takes", records: []jobRecord{{"a", "completed"}}, takes: []take{{ID: "t1", Job: "a"}, {ID: "t2", Job: "a"}}, fault: true},
		{name: "unscripted failure", records: []jobRecord{{"a", "failed"}}, fault: true},
		{name: "unscripted success", mustFail: true, records: []jobRecord{{"a", "completed"}}, takes: oneTake, fault: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got tally
			got.add("test01", []acceptedJob{{id: "a", mustFail: c.mustFail}}, c.records, c.takes)
			if c.fault {
				c.want = "0 finished once, 0 failed as scripted, 1"
			}
			if want := "1 job accepted: " + c.want + " lost, doubled or wrong."; got.String() != want {
				t.Errorf("got %q, want %q", got, want)
			}
			if err := got.err(); (err != nil) != c.fault {
				t.Errorf("got the error %v, want a fault: %t", err, c.fault)
			}
		})
	}
}
