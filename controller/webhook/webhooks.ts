/**
 * The controller's part of the admission webhooks: their port, their certificate, and its
 * registration with the API server. The active and the standby replica both serve them.
 */
import { CorrectionBackoff, RetryBackoff } from "../../lib/kube/backoff.ts";
import { isConflict, type KubeClient } from "../../lib/kube/client.ts";
import { Informer } from "../../lib/kube/informer.ts";
import {
  type KubeObject,
  type ResourceType,
  secrets,
  validatingWebhookConfigurations,
} from "../../lib/kube/objects.ts";
import { identityOf } from "../../lib/kube/strip.ts";
import { type Clock, sleep } from "../../lib/runtime/clock.ts";
import type { Logger, LogLevel } from "../../lib/runtime/log.ts";
import { systemRandom as random } from "../../lib/runtime/random.ts";
import { type IssuedCertificate, issueCertificate } from "../../lib/server/certificates.ts";
import { readCertificate } from "../../lib/server/serving-certificate.ts";
import type { TlsSettings } from "../../lib/server/tls-settings.ts";
import { WEBHOOK_PORT } from "../flags.ts";
import { publishCertificate } from "./certificate-secret.ts";
import {
  BGP_PEER_DEFINITION,
  customResourceDefinitions,
  registerConversion,
} from "./conversion.ts";
import { failsClosed, register, WEBHOOK_CONFIGURATION } from "./registration.ts";
import { WebhookPort } from "./webhook-port.ts";

/**
 * Time between two checks (milliseconds). A check sends requests only after a watch has reported a
 * change, or after a failure.
 */
const POLL_MS = 10_000;
/**
 * Shortest time between two checks (milliseconds). It grows while checks fail, or while another
 * program keeps undoing Herald's changes.
 */
const MIN_PAUSE_MS = 2_000;
/**
 * Longest time between two checks that fail (milliseconds). It's short, because the API server
 * can't call the webhooks until it trusts their certificate, and can reject all pools meanwhile.
 */
const MAX_PAUSE_MS = 60_000;
/** The limit on writes of the caBundle in one check, in case another program keeps changing it. */
const MAX_REGISTRATIONS = 5;

/** The dependencies and settings of `Webhooks`. */
export interface WebhooksOptions {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly log: Logger;
  readonly logLevel: LogLevel;
  /** Herald's own namespace. */
  readonly namespace: string;
  /** The Service that leads to the replicas. */
  readonly serviceName: string;
  readonly secretName: string;
  /**
   * Directory of a certificate that another program renews and registers. If absent, Herald creates
   * and registers its own certificate.
   */
  readonly certificateFolder?: string | undefined;
  readonly tls: TlsSettings;
  /** Whether to register the certificate in the CRD of BGPPeer too. */
  readonly hasConversion?: boolean;
  /**
   * For tests: an address and port to listen on, further names in the certificate, and a quick way
   * to make it.
   */
  readonly host?: string;
  readonly port?: number;
  readonly extraNames?: readonly string[];
  readonly issue?: typeof issueCertificate;
}

/** Serves the admission webhooks, and keeps their certificate registered. */
export class Webhooks {
  readonly #options: WebhooksOptions;
  #server: WebhookPort | undefined;
  #certificate: IssuedCertificate | undefined;
  /** Aborted when a watch reports a change. */
  #unchanged = new AbortController();
  /** Whether the API server refuses a change if the webhooks are late. */
  #failsClosed: boolean;

  constructor(options: WebhooksOptions) {
    this.#options = options;
    // With another program's certificate, Herald doesn't read the policy, and assumes the worst.
    this.#failsClosed = options.certificateFolder !== undefined;
  }

  /** The port. Undefined until the webhooks can answer. */
  get port(): number | undefined {
    return this.#server?.port;
  }

  /**
   * Serves, and keeps certificate and registration up to date, until `signal` is aborted. Call it
   * once; never rejects.
   */
  async run(signal: AbortSignal = new AbortController().signal): Promise<void> {
    const { clock, log } = this.#options;
    const informers = this.#createInformers();
    for (const informer of informers) informer.start();
    signal.addEventListener("abort", () => this.#unchanged.abort());
    let problem: string | undefined;
    const corrections = new CorrectionBackoff(clock, MIN_PAUSE_MS);
    const retries = new RetryBackoff(clock, MIN_PAUSE_MS);
    while (!signal.aborted) {
      const hasChanged = this.#unchanged.signal.aborted;
      const isDue = problem !== undefined || hasChanged || this.#certificate === undefined;
      this.#unchanged = new AbortController();
      try {
        if (isDue) await this.reconcile();
      } catch (error) {
        const reason = String(error);
        // A failure that repeats is logged only once.
        if (reason !== problem) {
          log.warn("webhooksDelayed", {
            msg: `Couldn't set up the webhooks: ${reason}. Herald keeps trying`,
            reason,
          });
        }
        problem = reason;
        await sleep(clock, Math.min(retries.failed(error), MAX_PAUSE_MS), signal);
        continue;
      }
      problem = undefined;
      retries.succeeded();

      const pauseMs = hasChanged ? corrections.waitMs(WEBHOOK_CONFIGURATION) : MIN_PAUSE_MS;
      await sleep(clock, Math.min(pauseMs, MAX_PAUSE_MS), signal);
      corrections.made(WEBHOOK_CONFIGURATION);
      await sleep(clock, POLL_MS - MIN_PAUSE_MS, this.#unchanged.signal);
    }
    this.#server?.close();
    await Promise.all(informers.map((informer) => informer.stop()));
  }

  /** Creates the informers for the objects that contain the certificate. */
  #createInformers(): Informer<KubeObject>[] {
    const { client, clock, log, namespace, secretName, hasConversion } = this.#options;
    if (this.#options.certificateFolder !== undefined) return [];
    const follow = (
      type: ResourceType<KubeObject>,
      name: string,
      transform = withoutContent,
    ): Informer<KubeObject> =>
      new Informer({
        client,
        clock,
        random,
        log,
        type,
        ...(type.namespaced && { namespace }),
        fieldSelector: `metadata.name=${name}`,
        transform,
        onChange: () => this.#unchanged.abort(),
      });
    const configuration = follow(
      validatingWebhookConfigurations,
      WEBHOOK_CONFIGURATION,
      (all) => all,
    );
    configuration.listen({
      onChange: () => {
        this.#failsClosed = configuration.list().some(failsClosed);
        this.#server?.keepRunning(this.#failsClosed);
      },
    });
    return [
      follow(secrets, secretName),
      configuration,
      ...(hasConversion === true ? [follow(customResourceDefinitions, BGP_PEER_DEFINITION)] : []),
    ];
  }

  /**
   * Brings certificate, registration and server up to date now.
   *
   * @throws Error when one of them fails
   */
  async reconcile(): Promise<void> {
    const { certificateFolder } = this.#options;
    if (certificateFolder !== undefined) return this.#serve(readCertificate(certificateFolder));
    const certificate = await this.#ownCertificate();
    try {
      // The API server must trust a new certificate before it sees it.
      await this.#register(certificate);
    } finally {
      await this.#serve(certificate);
    }
  }

  async #ownCertificate(): Promise<IssuedCertificate> {
    const { log, namespace, serviceName, tls } = this.#options;
    const { extraNames = [], issue = issueCertificate } = this.#options;
    if (this.#certificate !== undefined) return this.#certificate;
    const names = [`${serviceName}.${namespace}.svc`, ...extraNames] as const;
    this.#certificate = await issue({ names, key: tls.key });
    log.info("webhookCertificateMade", { msg: "Created a webhook certificate", names });
    return this.#certificate;
  }

  /**
   * Publishes the certificate in the Secret, and writes all replicas' certificates to the caBundle.
   * It checks again after each write, because another replica may have added its certificate.
   */
  async #register({ certificatePem }: IssuedCertificate): Promise<void> {
    const { client, log, namespace, serviceName, hasConversion } = this.#options;
    const service = { namespace, name: serviceName };
    for (let attempt = 0; attempt < MAX_REGISTRATIONS; attempt++) {
      const bundle = await publishCertificate(this.#options, certificatePem);
      try {
        const registration = { client, service, certificatePem: bundle };
        const changes = [await register(registration)];
        if (hasConversion === true) changes.push(await registerConversion(registration));
        if (!changes.includes(true)) return;
        log.info("webhooksRegistered", {
          msg: "The API server now trusts Herald's webhook certificate",
        });
      } catch (error) {
        if (!isConflict(error) || attempt === MAX_REGISTRATIONS - 1) throw error;
      }
    }
  }

  async #serve(certificate: IssuedCertificate): Promise<void> {
    if (this.#server !== undefined) {
      this.#server.setCertificate(certificate);
      return;
    }
    const { clock, log, host, port = WEBHOOK_PORT, namespace, tls, logLevel } = this.#options;
    const settings = { namespace, tls, logLevel, certificate };
    this.#server = await WebhookPort.open({ clock, log, host, port, settings });
    this.#server.keepRunning(this.#failsClosed);
    log.info("webhooksServed", { msg: "Ready to validate resources", port: this.#server.port });
  }
}

function withoutContent({ metadata }: KubeObject): KubeObject {
  return { metadata: identityOf(metadata) };
}
