/** The part of `main.ts` that runs on the control host. Its first argument is the lab's name. */
import { labFolder, readState } from "../../lab/cluster/state.ts";
import { printFigure } from "../figure.ts";
import { listOption } from "../options.ts";
import { figureOf, type FigureKey, type Product, PRODUCTS } from "./figures.ts";
import { Testbed } from "./testbed.ts";
import { Trial } from "./trial.ts";
import {
  assignPlainly,
  createBasics,
  createPool,
  createServices,
  existingServices,
  type ServiceGroup,
  NEW_SERVICES,
} from "./workload.ts";

/**
 * At this number of Services, a trivial program also writes their addresses. Its time shows how
 * fast the API server allows any controller to be.
 */
const PLAIN_SIZE = 1000;

const sizes = (listOption("sizes") ?? [100, 1000, 5000]).map(Number).toSorted((a, b) => a - b);
const only = listOption("only");
const products = PRODUCTS.filter((product) => only?.includes(product.toLowerCase()) ?? true);
const skipped = listOption("skip") ?? [];

const state = readState(labFolder(process.argv[2] ?? ""));
if (state === undefined) throw new Error("Run bench/scaling/main.ts instead of this file");
const testbed = new Testbed(state);

await testbed.start();
await createBasics(testbed);
await createPool(testbed, NEW_SERVICES);
for (const [index, size] of sizes.entries()) {
  const services = existingServices(size);
  console.log(`creating ${size} Services`);
  // Each size adds Services to the etcd backup of the previous size. The backup is made before a
  // load balancer runs, so its Services are all still pending.
  if (index > 0) await testbed.restore();
  await createServices(testbed, services, sizes[index - 1]);
  await testbed.backUp();
  for (const product of products) await measure(product, services);
  if (size === PLAIN_SIZE) await measurePlainProgram(services);
}

async function measure(product: Product, services: ServiceGroup): Promise<void> {
  const size = services.count;
  console.log(`starting ${product}`);
  await testbed.restore();
  await createPool(testbed, services);
  const trial = new Trial(testbed, product, services, (role, quantity, value) =>
    report({ product, size, role, quantity }, value),
  );
  await trial.start();
  if (!skipped.includes("churn")) await trial.churn();
  if (!skipped.includes("restart")) await trial.restartController();
  if (!skipped.includes("new") && size === sizes[0]) await trial.addServices();
  await trial.stop();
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
