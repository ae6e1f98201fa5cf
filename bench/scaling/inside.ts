/** The part of `main.ts` that runs on the control host. Its first argument is the lab's name. */
import { labFolder, readState } from "../../lab/cluster/state.ts";
import { printFigure } from "../figure.ts";
import { listOption } from "../options.ts";
import { figureOf, type FigureKey, type Product, PRODUCTS } from "./figures.ts";
import { Router } from "./router.ts";
import { Testbed } from "./testbed.ts";
import { RUNS, Trial } from "./trial.ts";
import {
  assignPlainly,
  createBasics,
  createPools,
  createServices,
  existingServices,
  type ServiceGroup,
  LOCAL_SERVICES,
  NEW_SERVICES,
  useBgp,
} from "./workload.ts";

/**
 * At this number of Services, a trivial program also writes their addresses. Its time shows how
 * fast the API server allows any controller to be.
 */
const PLAIN_SIZE = 1000;
/** The number of Services at which the statuses are timed after the death of a node. */
const STATUSES_SIZE = 1000;

const sizes = (listOption("sizes") ?? [100, 1000, 5000]).map(Number).toSorted((a, b) => a - b);
const only = listOption("only");
const products = PRODUCTS.filter((product) => only?.includes(product.toLowerCase()) ?? true);
const runs = (step: string): boolean => listOption("skip")?.includes(step) !== true;

const state = readState(labFolder(process.argv[2] ?? ""));
if (state === undefined) throw new Error("Run bench/scaling/main.ts instead of this file");
const testbed = new Testbed(state);

await testbed.start();
await createBasics(testbed);
await createPools(testbed, NEW_SERVICES);
if (runs("withdrawal")) {
  await testbed.backUp("basics");
  await testbed.restore("basics");
  await createServices(testbed, LOCAL_SERVICES);
  await testbed.backUp();
  for (const product of products) await measureBgp(product, LOCAL_SERVICES);
  await testbed.restore("basics");
}
for (const [index, size] of sizes.entries()) {
  const services = existingServices(size);
  console.log(`creating ${size} Services`);
  // Each size adds Services to the etcd backup of the previous size. The backup is made before a
  // load balancer runs, so its Services are all still pending.
  if (index > 0) await testbed.restore();
  await createServices(testbed, services, sizes[index - 1]);
  await testbed.backUp();
  if (runs("layer2")) for (const product of products) await measure(product, services);
  if (runs("statuses") && size === STATUSES_SIZE && products.includes("Herald")) {
    await measureStatuses(services);
  }
  if (runs("new") && index === 0) {
    for (const product of products) await measureNewServices(product, services);
  }
  if (runs("bgp")) for (const product of products) await measureBgp(product, services);
  if (runs("costs") && size === PLAIN_SIZE) await measurePlainProgram(services);
}

async function measure(product: Product, services: ServiceGroup): Promise<void> {
  const trial = await prepare(product, services);
  await trial.start();
  if (runs("costs")) await trial.measureStart();
  if (runs("costs")) await trial.measureIdle();
  if (runs("costs") && runs("churn")) await trial.churn();
  await trial.repeatStart();
  if (runs("power")) await trial.cutPower();
  if (runs("costs") && runs("restart")) await trial.restartController();
  if (runs("down") && product === "Herald") await trial.killNode();
  await trial.stop();
}

async function measureStatuses(services: ServiceGroup): Promise<void> {
  const trial = await prepare("Herald", services);
  await trial.startUntimed();
  await trial.moveStatuses();
}

async function measureNewServices(product: Product, services: ServiceGroup): Promise<void> {
  for (let run = 0; run < RUNS; run++) {
    const trial = await prepare(product, services);
    await trial.startUntimed();
    await trial.addServices(runs("costs") && run === 0);
    await trial.stop();
  }
}

async function measureBgp(product: Product, services: ServiceGroup): Promise<void> {
  const trial = await prepare(product, services);
  await useBgp(testbed);
  await assignPlainly(testbed, services);
  const router = await Router.start(testbed);
  if (services === LOCAL_SERVICES) {
    await trial.startUntimed();
    await trial.removePods(router);
  } else {
    await trial.startWithBgp(router);
  }
  await trial.stop();
  await router.stop();
}

/** Resets the cluster to the backup, and adds the pools of the Services. */
async function prepare(product: Product, services: ServiceGroup): Promise<Trial> {
  console.log(`starting ${product}`);
  await testbed.restore();
  await createPools(testbed, services);
  return new Trial(testbed, product, services, (role, quantity, value) =>
    report({ product, size: services.count, role, quantity }, value),
  );
}

async function measurePlainProgram(services: ServiceGroup): Promise<void> {
  await testbed.restore();
  const begin = performance.now();
  await assignPlainly(testbed, services);
  const seconds = (performance.now() - begin) / 1000;
  const size = services.count;
  report({ product: "Herald", size, role: "controller", quantity: "assignedPlainly" }, seconds);
}

function report(key: FigureKey, value: number): void {
  printFigure(figureOf(key, value));
}
