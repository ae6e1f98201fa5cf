/**
 * How large a cluster Herald serves.
 *
 * `--only=speakers,objects,metallb,simulated` selects cases. The cases `speakers` and `metallb`
 * take `--speakers=20`, a CPU limit as `--millicores=N`, and `--starved-seconds=60`.
 * `--seed=1` is for the simulation.
 */
import { listOption, numberOption } from "../options.ts";
import { MANY_OBJECTS, MANY_SPEAKERS, SIMULATED } from "./figures.ts";
import { measureReal } from "./real.ts";
import { measureSimulated } from "./simulated.ts";

const isWanted = (name: string): boolean => listOption("only")?.includes(name) ?? true;
const speakers = numberOption("speakers", MANY_SPEAKERS.speakers);
const millicores = numberOption("millicores", 0);
const manySpeakers = {
  size: { ...MANY_SPEAKERS, speakers, nodes: speakers },
  cpuLimit: millicores === 0 ? undefined : `${millicores}m`,
  starvedMs: 1000 * numberOption("starved-seconds", 60),
};

if (isWanted("speakers")) await measureReal(manySpeakers);
if (isWanted("metallb")) await measureReal({ ...manySpeakers, isMetalLb: true });
if (isWanted("objects")) await measureReal({ size: MANY_OBJECTS, starvedMs: 0 });
if (isWanted("simulated")) {
  for (const size of SIMULATED) measureSimulated(size, numberOption("seed", 1));
}
