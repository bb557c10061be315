package readahead

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
)

// withNewMachine only runs a job without models, such as the test job.
func withNewMachine(t *testing.T, test func(*machine)) {
	withMachine(t, func(m *machine) {
		m.with(func() { m.job, m.next = gpu.Render{}, nil })
		test(m)
	})
}

func (m *machine) expectBusy(want bool) {
	m.t.Helper()
	if got := m.reader.VolumeBusy(); got != want {
		m.t.Errorf("VolumeBusy() = %v, want %v", got, want)
	}
}

func TestPreloadsInOrderAndThenReleasesTheVolume(t *testing.T) {
	withNewMachine(t, func(m *machine) {
		m.expectEventually("first", 0)
		m.expectBusy(false)
		m.reader.Preload([]string{"first", "missing", "first", "second"})
		time.Sleep(planEvery + 150*chunkTime)
		if first, second := m.bytesRead("first"), m.bytesRead("second"); first != modelSize || second < modelSize/2 || second == modelSize {
			t.Errorf("after 150 chunks' time, %d and %d were read", first/chunkSize, second/chunkSize)
		}
		m.expectBusy(true)
		m.expectEventually("first", 2*modelSize)
		m.expectEventually("second", 2*modelSize)
		m.expectBusy(false)
	})
}

func TestPreloadLeavesRoomForTheInstallation(t *testing.T) {
	withNewMachine(t, func(m *machine) {
		m.with(func() { m.available = reserve + 2<<30 + modelSize/2 })
		m.reader.Preload([]string{"first", "second"})
		m.expectEventually("first", modelSize) // half of it, twice
		m.expectEventually("second", 0)
		m.expectBusy(false)
	})
}

func TestPreloadWaitsForAStalledVolume(t *testing.T) {
	withNewMachine(t, func(m *machine) {
		m.with(func() { m.stalled = true })
		m.reader.Preload([]string{"first"})
		m.expectEventually("first", 0)
		m.with(func() { m.stalled = false })
		m.expectEventually("first", 2*modelSize)
	})
}

func TestPreloadGivesWayToTheFirstJob(t *testing.T) {
	withNewMachine(t, func(m *machine) {
		m.reader.Preload([]string{"first"})
		time.Sleep(3*time.Second + chunkTime/2)
		m.with(func() { m.job = gpu.Render{Lease: jobs.Lease{Epoch: 1}, Models: []string{"other"}, Loading: true} })
		read := m.bytesRead("first")
		m.expectEventually("first", read)
		m.expectBusy(true)
		for _, later := range []gpu.Render{{Lease: jobs.Lease{Epoch: 2}, Models: []string{"other"}, Loading: true}, {}} {
			m.with(func() { m.job = later })
			m.expectEventually("first", read)
			m.expectBusy(false)
		}
		if m.reader.WantsPreload() {
			t.Error("the machine still asks for models to preload")
		}
	})
}

func TestOnlyUncachedFilesMeasureTheVolume(t *testing.T) {
	withNewMachine(t, func(m *machine) {
		m.with(func() { m.cached["cached"] = modelSize })
		m.reader.Preload([]string{"cached", "downloaded"})
		m.expectEventually("downloaded", 2*modelSize)
		if got := m.reader.VolumeSpeed(); got != 0 {
			t.Errorf("cached files gave a speed of %d", got)
		}
		m.reader.Preload([]string{"cached", "downloaded", "first"})
		m.expectEventually("first", 2*modelSize)
		if got, want := m.reader.VolumeSpeed(), int64(time.Second/chunkTime)*chunkSize; got != want {
			t.Errorf("got %d bytes per second, want %d", got, want)
		}
	})
}
