package main

import (
	"errors"
	"fmt"

	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/policy/sim"
)

// classSeeds is the number of seeds that the goals are stated for.
const classSeeds = 10

// printClasses prints each class with the bounds b, and with the narrow bounds for comparison.
func printClasses(b policy.Bounds) {
	for gpus := 1; gpus <= 3; gpus++ {
		for _, c := range []sim.Class{
			{Models: 1, Switch: 40}, {Models: 2}, {Models: 2, Switch: 20}, {Models: 2, Switch: 40}, {Models: 2, Switch: 60}, {Models: 4, Switch: 40},
		} {
			c.GPUs = gpus
			fmt.Printf("class        %s %s\n", c, c.Measure(classSeeds, b))
			fmt.Printf("class_narrow %s %s\n", c, c.Measure(classSeeds, policy.NarrowBounds()))
		}
	}
}

// checkGoals returns an error for each goal that the bounds miss with a 40-second model switch.
func checkGoals(b policy.Bounds) error {
	measure := func(models, gpus int) sim.ClassFigures {
		return sim.Class{Models: models, GPUs: gpus, Switch: 40}.Measure(classSeeds, b)
	}
	two, four, twoGPUs := measure(2, 1), measure(4, 1), measure(2, 2)
	var missed []error
	if two.JobsPerHour < 59 {
		missed = append(missed, fmt.Errorf("one GPU, two models: %.1f jobs an hour, want 59 or more", two.JobsPerHour))
	}
	if four.JobsPerHour < 53 {
		missed = append(missed, fmt.Errorf("one GPU, four models: %.1f jobs an hour, want 53 or more", four.JobsPerHour))
	}
	if two.Longest > 1700 {
		missed = append(missed, fmt.Errorf("one GPU, two models: longest wait %d s, want 1700 or less", two.Longest))
	}
	if twoGPUs.ImageMedian > 200 {
		missed = append(missed, fmt.Errorf("two GPUs: median wait for images %d s, want 200 or less", twoGPUs.ImageMedian))
	}
	return errors.Join(missed...)
}
