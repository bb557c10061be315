package dailies

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

const minute = 60_000 // in the table's milliseconds

func ask(user cluster.User, prompt, draft string) *Ask {
	return &Ask{Wish{Job: jobs.Submit{ID: jobs.ID{User: user, Prompt: prompt}, Body: []byte("body")}, Draft: draft}}
}

func apply(t *testing.T, table *Table, command cluster.Command, want cluster.Code) {
	t.Helper()
	mutate, _, err := table.Plan(command, minute)
	if cluster.CodeOf(err) != want {
		t.Fatalf("%+v: got %v, want code %q", command, err, want)
	}
	if err == nil {
		mutate()
	}
}

func TestFullQueueStillAcceptsNewSettingsForADraft(t *testing.T) {
	table := &Table{}
	for i := range MaxOpen {
		apply(t, table, ask("ann", fmt.Sprint("p", i), fmt.Sprint(i, ".mp4")), "")
	}
	apply(t, table, ask("ann", "more", "more.mp4"), cluster.Quota)
	apply(t, table, ask("ann", "changed", "3.mp4"), "")
	apply(t, table, ask("bob", "own", "3.mp4"), "")
	if rows := table.All(); len(rows) != MaxOpen+1 || rows[3].Job.ID.Prompt != "changed" {
		t.Errorf("%d rows, and the fourth is %s", len(rows), rows[3].Job.ID)
	}
}

func TestOnlyAUsersOldestFinishedRendersAreForgotten(t *testing.T) {
	rows := []Daily{{Wish: ask("bob", "done", "a").Wish, State: Done}, {Wish: ask("ann", "waiting", "a").Wish, State: Waiting}}
	for i := range MaxEnded + 2 {
		rows = append(rows, Daily{Wish: ask("ann", fmt.Sprint("p", i), "a").Wish, State: Done})
	}
	table := Restore(Snapshot{Rows: rows})
	apply(t, table, ask("ann", "new", "b"), "")
	for i, row := range rows {
		if kept, want := table.find(row.Job.ID) != nil, i != 2 && i != 3; kept != want {
			t.Errorf("%s: kept=%t, want %t", row.Job.ID, kept, want)
		}
	}
}

func TestInterruptedAttemptsAreCharged(t *testing.T) {
	table, render := &Table{}, ask("ann", "p", "a.mp4")
	id, price := render.Job.ID, jobs.Price{Hour: 6e6, Currency: "EUR"}
	apply(t, table, &SetNight{Plan{Until: 600 * minute, Budget: 10e6, Currency: "EUR"}}, "")
	apply(t, table, render, "")
	apply(t, table, &Begin{ID: id, Try: 1}, "")
	table.follow(table.find(id), &jobs.Job{State: jobs.Running, Started: 10 * minute, Price: price}, 10*minute)
	if spent := table.Night(15 * minute).Spent; spent != 0.5e6 {
		t.Errorf("five minutes into the render, %d has been spent", spent)
	}
	apply(t, table, &Yield{ID: id}, "")
	table.follow(table.find(id), &jobs.Job{State: jobs.Cancelled}, 20*minute)

	apply(t, table, &Begin{ID: id, Try: 1}, cluster.Stale)
	apply(t, table, &Begin{ID: id, Try: 2}, "")
	table.follow(table.find(id), &jobs.Job{State: jobs.Running, Started: 30 * minute, Price: price}, 30*minute)
	table.follow(table.find(id), &jobs.Job{State: jobs.Done}, 50*minute)
	night := table.Night(100 * minute)
	if night.Spent != 3e6 || night.Done != 1 || len(night.Shares) != 1 || night.Shares[0].Millis != 20*minute {
		t.Errorf("got %+v, want 30 minutes charged to the budget and 20 to the participant", night)
	}
}
