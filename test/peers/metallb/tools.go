//go:build tools

// Package metallb sets the version of MetalLB that runs on kind. Herald contains none of it.
// scripts/setup builds the commands from their published module.
package metallb

import (
	_ "go.universe.tf/metallb/controller"
	_ "go.universe.tf/metallb/frr-tools/metrics"
	_ "go.universe.tf/metallb/speaker"
)
